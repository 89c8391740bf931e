//! Asks the processor and the firmware who they are.
//!
//! sysinfo 0.40 would open the performance counters for the first, and takes the header of the firmware's tables for a table.

use std::{arch::x86_64::__cpuid, ptr::null_mut};

use windows_sys::Win32::System::SystemInformation::{GetSystemFirmwareTable, RSMB};

const BRAND_LEAVES: [u32; 3] = [0x8000_0002, 0x8000_0003, 0x8000_0004];
/// Windows puts a version and a length before the tables.
const HEADER_BYTES: usize = 8;
/// The table "System Information" and the place of its UUID (SMBIOS, DSP0134, section 7.2).
const SYSTEM_TABLE: u8 = 1;
const UUID_OFFSET: usize = 8;

pub(crate) fn processor_model() -> Option<String> {
    let words =
        BRAND_LEAVES.map(__cpuid).into_iter().flat_map(|leaf| [leaf.eax, leaf.ebx, leaf.ecx, leaf.edx]);
    String::from_utf8(words.flat_map(u32::to_le_bytes).take_while(|byte| *byte != 0).collect()).ok()
}

pub(crate) fn boot_id() -> Option<String> {
    None
}

pub(crate) fn firmware_id() -> Option<String> {
    // SAFETY: without room, the call only tells the length.
    let length = unsafe { GetSystemFirmwareTable(RSMB, 0, null_mut(), 0) };
    let mut tables = vec![0; length as usize];
    // SAFETY: the buffer has that length. After a failure it stays zero, and has no UUID.
    unsafe { GetSystemFirmwareTable(RSMB, 0, tables.as_mut_ptr(), length) };
    let uuid = uuid_in(tables.get(HEADER_BYTES..)?)?;
    // Some makers give all their boards the same UUID.
    Some(format!("{uuid:032x} {}", sysinfo::System::host_name().ok()?))
}

/// A table begins with its type and the length of its fields. Texts follow those, and two zeros end them.
fn uuid_in(mut tables: &[u8]) -> Option<u128> {
    loop {
        let [kind, length] = *tables.first_chunk()?;
        let (fields, texts) = tables.split_at_checked(length.into())?;
        if kind == SYSTEM_TABLE {
            return Some(u128::from_be_bytes(*fields.get(UUID_OFFSET..)?.first_chunk()?));
        }
        let end = texts.windows(2).position(|pair| pair == [0, 0])?;
        tables = &texts[end + 2..];
    }
}
