//! Tests that a TCP entry stays with its address in every operation on a list.

use proptest::prelude::*;
use transport::address_list::{
    addresses, entries, names_several, shortened, tcp_of, udp_of, with_tcp, without_tcp,
};

const LIST: &str = "a:1,tcp://a:2/,b:1,[::1]:1,tcp://[::1]:2/";

#[test]
fn a_tcp_entry_belongs_to_the_address_before_it() {
    let parts: Vec<_> = addresses(LIST).map(|address| (udp_of(address), tcp_of(address))).collect();
    assert_eq!(parts, [("a:1", Some("a:2")), ("b:1", None), ("[::1]:1", Some("[::1]:2"))]);
    assert_eq!(without_tcp(LIST), "a:1,b:1,[::1]:1");
    assert_eq!(entries(LIST).count(), 5);
    assert!(names_several(LIST) && !names_several(&with_tcp("a:1", Some("a:2"))));
    assert!(!names_several(" a:1 , tcp://a:2/ ,"));
}

#[test]
fn a_shortened_list_keeps_whole_addresses() {
    assert_eq!(shortened(LIST, LIST.len()).as_deref(), Some(LIST));
    assert_eq!(shortened(LIST, LIST.len() - 1).as_deref(), Some("a:1,tcp://a:2/,b:1"));
    assert_eq!(shortened(LIST, "a:1,tcp://a:2".len()), None);
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    #[test]
    fn splitting_any_text_loses_no_entry(text in "(tcp://|[a1:/, é\u{2003}]){0,16}") {
        prop_assert!(addresses(&text).flat_map(entries).eq(entries(&text)));
        prop_assert!(addresses(&text).all(|address| !udp_of(address).is_empty()));
    }
}
