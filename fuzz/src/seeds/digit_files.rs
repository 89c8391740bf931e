//! Provides files of digits in each format.

use std::io::Read as _;

use flate2::{Compression, read::GzEncoder};

const TEXTS: [&str; 13] = [
    "314159265358979323846...",
    "50 digits, in 0.3 s\r\nπ = 3,\r\n14159\u{a0}26535 \\\r\nPage 2\r\n# more\r\n89793 23846 (the end)\r\n",
    "3.\n1415926535 : 10\n8979323846 : 20\n2643383279 : 30\n",
    "00000000: 14159 26535\n00000010: 89793 23846\n",
    "14159 26535 10\n89793 23846 20\n",
    "place,digits\n\"1,000\",2164201989\n10^6,57794 58151\n1.0E+02,3421170679\n",
    "0315614033 3212728491  :  999,980\n5678796130 5779458151  :  1,000,000\n",
    "#Compressed Digit File\r\nBase:\t10\r\nFirstDigits:\t3.14\r\nTotalDigits:\t30\r\nBlocksize:\t100\r\n\
     BlockID:\t0\r\nEndHeader\r\n\0two words of 8 B",
    "Mine: 0.314159265358979323847e1\nArb: [3.14159265358979323846 +/- 3e-21]\n2.71828182845904523`12.\n",
    "<h1>Pi</h1><p>3.14159&nbsp;26535<br>\n89793</p><tr><td>50 | 6939937510 // 2020</td>",
    "s = \"3.\" // 0\n + \"1415926535\\n\";\ns += '8979323846'\n// 3.1415926535\n// 89793",
    "3.\n243f6a8885 a308d31319 : 20\n8a2e037073 44a4093822 : 40\n",
    "   110010010000111111011010\n   1010001000100001011010001\n",
];

#[must_use]
pub fn all() -> Vec<Vec<u8>> {
    let mut gzip = Vec::new();
    GzEncoder::new(TEXTS[2].as_bytes(), Compression::fast()).read_to_end(&mut gzip).expect("it is in memory");
    let utf16 = format!("\u{feff}{}", TEXTS[1]).encode_utf16().flat_map(u16::to_le_bytes).collect();
    TEXTS.into_iter().map(Vec::from).chain([gzip, utf16]).collect()
}
