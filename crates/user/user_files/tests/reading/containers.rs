//! Gzip, y-cruncher's files, and formats that are refused.

use std::{fs, path::Path};

use job::{
    claims::{BlocksRead, SetEnd},
    digits::Constant,
};
use user_files::digit_file;
use wire::limits::DECIMALS_MAX;

use crate::{
    PI, assert_all, describe, read,
    writing::{gzip, layouts, lines, ycd},
};

fn read_path(path: &Path) -> String {
    describe(|sink| digit_file::read(path, Constant::Pi, sink))
}

#[test]
fn gzip_may_hold_any_layout_in_several_members() {
    for (name, file) in layouts("3", PI).into_iter().filter(|(name, _)| *name != "one-line.txt.gz") {
        let (first, second) = file.split_at(77);
        assert_eq!(read(&[gzip(first), gzip(second)].concat()[..]), read(&file[..]), "{name}");
    }
    let big_endian: Vec<u8> = "\u{feff}π = 3.14159".encode_utf16().flat_map(u16::to_be_bytes).collect();
    assert_all([(gzip(&big_endian), "3.14159"), (gzip(b"100: 3421170679"), "100: 3421170679")]);
}

#[test]
fn a_gzip_file_that_ends_early_yields_the_digits_that_are_there() {
    let offsets = lines(PI, 20, |line, end| format!("{:08}: {line}", end - 20));
    let counts = lines(PI, 20, |line, end| format!("{line}\u{a0}({end})"));
    for text in [PI, &offsets, &counts] {
        let file = gzip(format!("3.\n{text}").as_bytes());
        for end in file.len() / 2..file.len() {
            let found = read(&file[..end]);
            let decimals = found.strip_prefix("3.").and_then(|rest| rest.strip_suffix(" cut short"));
            let least = if end < file.len() - 8 { 10 } else { PI.len() };
            assert!(
                decimals.is_some_and(|decimals| PI.starts_with(decimals) && decimals.len() >= least),
                "{found}"
            );
        }
    }
}

#[test]
fn a_damaged_gzip_file_is_refused() {
    let mut file = gzip(PI.as_bytes());
    let checksum = file.len() - 8;
    file[checksum] ^= 1;
    let table = gzip(b"100: 3421170679");
    assert_all([
        (&file[..], "error: is a damaged gzip file"),
        (&file[..5], "error: is a damaged gzip file"),
        (&table[..table.len() - 1], "error: gzip file that ends early"),
    ]);
}

#[test]
fn a_ycd_file_is_read_as_its_header_says() {
    let header = "#Compressed Digit File\r\nBase:\t10\r\nFirstDigits:\t3.14\r\nBlocksize:\t21\r\nBlockID:\t0\r\nEndHeader\r\n\0";
    let with = |header: &str, words: &[u64]| -> Vec<u8> {
        header.bytes().chain(words.iter().flat_map(|word| word.to_le_bytes())).collect()
    };
    let limit = usize::try_from(DECIMALS_MAX).expect("it fits");
    let first_word = 1_415_926_535_897_932_384;
    assert_all([
        (with(header, &[first_word, 6_264_338_327_950_288_419]), format!("3.{}", &PI[..21])),
        (with(header, &[first_word]), format!("3.{} cut short", &PI[..19])),
        (with(header, &[first_word, u64::MAX]), "error: more than 19 digits after decimal 19".into()),
        (
            with(
                &header.replace("10", "16").replace("3.14", "3.243f"),
                &[0x243f_6a88_85a3_08d3, 0x1319_8a2e_0370_7344],
            ),
            "3.243f6a8885a308d313198 in base 16".into(),
        ),
        (with(&header.replace("3.14", "3.15"), &[first_word]), format!("3.{} cut short, 3.15", &PI[..19])),
        (with(&header.replace("21", "0"), &[1]), "error: no valid `Blocksize`".into()),
        (ycd("3.14", 150, 1000, 0, PI), format!("3.{}", &PI[..150])),
        (ycd("3.14", 0, limit, 0, &PI[..38]), format!("3.{} cut short", &PI[..38])),
        (ycd("3.14", 0, limit + 1, 0, ""), "error: more than 10000000000 decimals".into()),
        (ycd("3.14", limit + 1, 100, 0, PI), "error: more than 10000000000 decimals".into()),
        (ycd("3.14", 0, 100, 1, PI), "error: is block 1 of a set of .ycd files; name block 0".into()),
    ]);
}

#[test]
fn block_0_continues_in_the_files_beside_it() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = |block: usize| folder.path().join(format!("Pi - Dec - {block}.ycd"));
    let write = |block, file: Vec<u8>| fs::write(path(block), file).expect("writable");
    write(0, ycd("3.14", 0, 70, 0, &PI[..70]));
    write(1, ycd("3.14", 0, 70, 1, &PI[70..140]));
    assert_eq!(read_path(&path(0)), format!("3.{}", &PI[..140]));
    write(2, ycd("3.14", 200, 70, 2, &PI[140..]));
    assert_eq!(read_path(&path(0)), format!("3.{PI}"));
    write(1, ycd("2.71", 0, 70, 1, &PI[70..140]));
    assert!(read_path(&path(0)).contains("`Pi - Dec - 1.ycd`, which is not block 1"));
    write(0, ycd("3.14", 200, 70, 0, &PI[..70]));
    fs::remove_file(path(1)).expect("it is there");
    assert_eq!(read_path(&path(0)), format!("3.{} cut short", &PI[..70]));
    assert!(read_path(folder.path()).contains("is a folder"));
}

#[test]
fn blocks_may_have_leading_zeros_and_a_missing_one_is_noticed() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = |block: usize| folder.path().join(format!("Pi - {block:03}.ycd"));
    let blocks = || digit_file::read(&path(0), Constant::Pi, &mut |_, _, _| {}).expect("read").account.blocks;
    for (block, total) in [(0, 0), (1, 0), (2, 200)] {
        let decimals = &PI[70 * block..PI.len().min(70 * block + 70)];
        fs::write(path(block), ycd("3.14", total, 70, block, decimals)).expect("writable");
    }
    assert_eq!(read_path(&path(0)), format!("3.{PI}"));
    assert_eq!(blocks(), Some(BlocksRead { last: 2, end: SetEnd::Complete }));
    fs::remove_file(path(1)).expect("it is there");
    assert_eq!(read_path(&path(0)), format!("3.{} cut short", &PI[..70]));
    assert_eq!(blocks(), Some(BlocksRead { last: 0, end: SetEnd::Missing }));
    fs::remove_file(path(2)).expect("it is there");
    assert_eq!(blocks(), Some(BlocksRead { last: 0, end: SetEnd::Unknown }));
}

#[test]
fn other_files_are_refused_by_their_cause() {
    assert_all([
        (&b""[..], "error: is empty"),
        (b"3.\n", "error: has no decimals"),
        (b"Dear reader,\nthe 1000 digits follow by post.", "error: has no decimals"),
        (b"9f86d081884c7d659a2feaa0c55ad015", "error: hexadecimal"),
        (b"0x1.921fb54442d18469898cc51701b8p+1", "error: exponent"),
        (b"PK\x03\x04\x14\0", "error: packed with zip"),
        (b"\xfd7zXZ\0", "error: packed with xz"),
        (b"BZh91AY", "error: packed with bzip2"),
        (b"%PDF-1.7", "error: PDF"),
        (b"QUORCERT\x01\0", "error: is a certificate"),
        (b"3\0.\x001\x004\0", "error: UTF-16 without a byte order mark"),
    ]);
}
