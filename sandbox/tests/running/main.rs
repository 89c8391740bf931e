//! Tests the sandbox process through the protocol that a worker uses. Every run must end with its output or
//! with a reason, whatever the program does.

mod answers;
mod canonical;
mod hostile;
mod samples;

use std::{
    io::{Read, Write},
    process::{Child, Command, Stdio},
};

use job::programs::{Answer, Bounds, Code, Input, Module, Order, Run, Told};
use wire::codec;

struct Sandbox(Child);

impl Sandbox {
    fn start() -> Self {
        Self::start_with(&[])
    }

    fn start_with(arguments: &[&str]) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate-sandbox"));
        command.args(arguments);
        Self(command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts"))
    }

    fn ask(&mut self, order: &Order) -> Answer {
        let bytes = codec::encode(order);
        let orders = self.0.stdin.as_mut().expect("it reads");
        orders.write_all(&u32::try_from(bytes.len()).unwrap().to_be_bytes()).expect("it reads");
        orders.write_all(&bytes).expect("it reads");
        let answers = self.0.stdout.as_mut().expect("it answers");
        let mut length = [0; 4];
        answers.read_exact(&mut length).expect("it answers");
        let mut answer = vec![0; u32::from_be_bytes(length) as usize];
        answers.read_exact(&mut answer).expect("it answers");
        codec::decode("answer", &answer, answer.len()).expect("an answer")
    }
}

/// The sandbox exits when its standard input closes.
impl Drop for Sandbox {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        let ended = self.0.wait().expect("it ends");
        assert!(std::thread::panicking() || ended.success(), "{ended}");
    }
}

fn input(arguments: &[&str], input: &str) -> Input {
    let arguments = arguments.iter().map(|text| (*text).to_owned()).collect();
    Input { arguments, input: input.as_bytes().to_vec(), seed: [7; 32] }
}

fn order(program: &[u8], bounds: Bounds, runs: Vec<Input>) -> Order {
    let Code { digest, bytes } = Code::new(program.to_vec());
    Order { digest, program: Some(Module::Source(bytes.to_vec())), bounds, runs }
}

/// Runs a program once in a fresh sandbox.
fn run(program: &[u8], bounds: Bounds, given: Input) -> Result<Told, String> {
    match Sandbox::start().ask(&order(program, bounds, vec![given])) {
        Answer::Done(told) => Ok(told.into_iter().next().expect("one run")),
        Answer::Failed(reason) => Err(reason),
        Answer::Compiled(_) => panic!("the order had a run"),
    }
}

/// Returns the output of a program that must succeed.
fn written(program: &[u8], given: Input) -> String {
    match run(program, Bounds::default(), given).expect("it runs").run {
        Run::Ended { code: 0, output } => String::from_utf8(output).expect("text"),
        other => panic!("it ended otherwise: {other:?}"),
    }
}

#[test]
fn one_sandbox_runs_what_another_compiled() {
    let mut order = order(
        b"(module (memory (export \"memory\") 1) (func (export \"_start\")))",
        Bounds::default(),
        Vec::new(),
    );
    let mut compiler = Sandbox::start();
    let Answer::Compiled(code) = compiler.ask(&order) else { panic!("an order without runs compiles") };
    (order.program, order.runs) = (None, vec![input(&[], "")]);
    let expected = compiler.ask(&order);
    assert!(matches!(expected, Answer::Done(_)));
    assert_eq!(Sandbox::start().ask(&Order { program: Some(Module::Compiled(code)), ..order }), expected);
}
