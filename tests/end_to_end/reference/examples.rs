//! Checks that the help of every command ends with examples, and that the executables accept them.

use quorate_tests::process::{command, printed, run};

use super::help::{CommandHelp, EXECUTABLES};

/// Splits a line for the shell into words. It knows only blanks and double quotes.
fn words(line: &str) -> Vec<&str> {
    let parts = line.split('"').enumerate();
    parts
        .flat_map(|(index, part)| if index % 2 == 1 { vec![part] } else { part.split_whitespace().collect() })
        .collect()
}

/// Returns the call of one of our executables in `line`, without a pipe before it or a redirection after it.
fn invocation(line: &str) -> Vec<&str> {
    let words = words(line).into_iter().skip_while(|word| !EXECUTABLES.contains(word));
    words.take_while(|word| !word.starts_with(['>', '|'])).collect()
}

/// Asserts that the executable accepts the arguments, without letting it act on them.
fn assert_parses(executable: &str, arguments: &[&str]) {
    let mut call = command(executable);
    call.args(arguments);
    let is_accepted = |call: &mut std::process::Command, code, text| {
        let output = run(call);
        let printed = printed(&output);
        assert!(output.status.code() == Some(code) && printed.contains(text), "{call:?}: {printed}");
    };
    match executable {
        // These two read the configuration file only after they have accepted their arguments.
        "coordinator" | "worker" => {
            is_accepted(call.env("QUORATE_CONFIG", "/no-such-file"), 6, "cannot read the configuration file");
        }
        // The others stop at the first wrong argument, or else print the help or the version.
        _ => is_accepted(call.arg("--help"), 0, executable),
    }
}

#[test]
fn the_help_of_every_command_ends_with_examples_that_parse() {
    for CommandHelp { name, examples, .. } in CommandHelp::of_all() {
        assert!(!examples.is_empty(), "the help of `{name}` must end with a section \"Examples:\"");
        for example in examples.split(String::is_empty) {
            let [comment, _, ..] = example else {
                panic!("`{name}`: {example:?} lacks a comment or a command")
            };
            assert!(comment.starts_with("# "), "`{name}`: {example:?} must begin with a comment");
        }
        let lines = examples.iter().filter(|line| !line.starts_with('#'));
        let calls: Vec<Vec<&str>> = lines.map(|line| invocation(line)).filter(|it| !it.is_empty()).collect();
        assert!(calls.iter().any(|call| call.starts_with(&words(&name))), "no example of `{name}` runs it");
        for call in calls {
            assert_parses(call[0], &call[1..]);
        }
    }
}

#[test]
#[should_panic(expected = "required arguments were not provided")]
fn an_example_that_lacks_an_argument_is_caught() {
    assert_parses("coordinator", &["token", "--client"]);
}

#[test]
fn a_call_is_found_between_a_pipe_and_a_redirection() {
    let line = r#"echo "2 > 1" | coordinator ask "1 < 2" --json >answer"#;
    assert_eq!(invocation(line), ["coordinator", "ask", "1 < 2", "--json"]);
}
