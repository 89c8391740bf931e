//! Finds out before a job runs which of its points the workers cannot compare with the reference.

use expression::{Dialect, Scan, StatementTree, sharing_of};
use job::expressions::point_names;
use reference::{Evaluation, Limits, Stop, Value, VariableValues};

use super::{
    allowance::POINT_UNITS_MAX,
    written::{Loop, PRECISION_BITS},
};

/// The number of parts of a range. The forecast tries its start, and the end of each part.
const RANGE_PARTS: u128 = 8;
/// The number of consecutive points that are tried at each place, since a filter may reject most.
const TRIED_POINTS: u128 = 64;
/// A range without an end is tried up to this position.
const OPEN_POSITIONS: u128 = 1 << 10;

/// Returns where and why the workers cannot compare `statement`, such as "at n = 5, since …". It tries some points, in less
/// than a second.
#[must_use]
pub fn uncompared_points(statement: &str) -> Option<String> {
    let scans = sharing_of(statement).ok()?.scans;
    if !scans.iter().any(|expected| expected.is_certain) {
        let tree = StatementTree::parse(statement, Dialect::default()).ok()?;
        let stop = evaluation().answer(&tree, 1).err().filter(|stop| is_obstacle(*stop))?;
        let extent = if scans.is_empty() { "as a whole" } else { "unless the workers share it" };
        return Some(format!("{extent}, since {}", reason(stop)));
    }
    scans.iter().find_map(|expected| {
        let positions = if expected.is_open { OPEN_POSITIONS } else { expected.scan.positions()? };
        let (point, stop) = first_obstacle(&expected.scan, positions)?;
        let place = point_names::named(&expected.scan, &point);
        Some(format!("at points such as {place}, since {}", reason(stop)))
    })
}

fn evaluation() -> Evaluation<'static> {
    Evaluation::new(Limits {
        work_units: POINT_UNITS_MAX,
        precision_bits: PRECISION_BITS,
        is_cancelled: &|| false,
    })
}

fn is_obstacle(stop: Stop) -> bool {
    matches!(stop, Stop::TooCostly | Stop::TooLarge | Stop::Limit)
}

fn reason(stop: Stop) -> String {
    match stop {
        Stop::Limit => stop.to_string(),
        _ => "that is too costly for the reference evaluator".to_owned(),
    }
}

fn first_obstacle(scan: &Scan, positions: u128) -> Option<(Vec<i128>, Stop)> {
    let mut of_constants = evaluation();
    let mut constants = Vec::new();
    for constant in &scan.constants {
        of_constants.restart(constants.iter().cloned());
        // The workers take a costly constant from their fast pass.
        constants.push(of_constants.value(constant).map_err(|_| Stop::Unsettled));
    }
    let recurrence = scan.header.recurrence.iter().flat_map(|recurrence| &recurrence.starts);
    let sums = scan.running.iter().flat_map(|running| &running.sums);
    // Any value serves to find the cost of a point.
    let carried = vec![Ok(Value::of(1)); recurrence.count() + sums.count()];
    let own = Loop::of_scan(scan);
    let starts = (0..=RANGE_PARTS).map(|part| positions.saturating_sub(TRIED_POINTS) / RANGE_PARTS * part);
    for start in starts {
        let mut spent_units = 0;
        for position in (start..positions).take_while(|position| position - start < TRIED_POINTS) {
            let mut evaluation = evaluation();
            let Some(point) = completed(scan, position, &constants, &mut evaluation) else { continue };
            match own.evaluate(&mut evaluation, &constants, &point, &carried) {
                Err(stop) if is_obstacle(stop) => return Some((point, stop)),
                _ => spent_units += evaluation.spent_units(),
            }
            if spent_units > POINT_UNITS_MAX {
                break;
            }
        }
    }
    None
}

/// Returns a point at `position`. Each variable outside the box has its last value.
fn completed(
    scan: &Scan,
    position: u128,
    constants: &[reference::Result<Value>],
    evaluation: &mut Evaluation<'_>,
) -> Option<Vec<i128>> {
    let mut point = scan.point_at(position);
    for variable in &scan.header.variables[point.len()..] {
        evaluation.restart(constants.iter().cloned().chain(point.iter().map(|value| Ok(Value::of(*value)))));
        let value = match evaluation.variable_values(&variable.values).ok()? {
            VariableValues::Range { first, last } => last.unwrap_or(first),
            VariableValues::Listed(mut values) => match values.pop()? {
                Value::Integer(value) => value,
                _ => return None,
            },
        };
        point.push(value.to_i128()?);
    }
    Some(point)
}
