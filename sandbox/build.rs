//! Computes a fingerprint of everything in this package that decides a program's machine code, for the cache on disk.
//!
//! That is the module `machine_code`, each module that it reaches, and the locked versions of the WebAssembly
//! libraries. A new pass is thus covered without being listed, and a change to the host functions keeps the cache.

use std::{
    collections::BTreeMap,
    fs,
    hash::{DefaultHasher, Hash, Hasher},
    io,
    path::Path,
};

const LOCK_FILE: &str = "../Cargo.lock";
const LIMITS_FILE: &str = "../crates/model/wire/src/limits.rs";
/// The beginnings of the names of the packages that parse, rewrite or compile WebAssembly.
const LIBRARIES: [&str; 6] = ["cranelift", "regalloc", "wasm-encoder", "wasmparser", "wasmtime", "wast"];

fn main() -> io::Result<()> {
    for input in ["src", LOCK_FILE, LIMITS_FILE] {
        println!("cargo::rerun-if-changed={input}");
    }
    let mut modules = BTreeMap::<String, String>::new();
    for path in sorted_entries(Path::new("src"))? {
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        append_sources(&path, modules.entry(name).or_default())?;
    }
    let mut reached = modules.remove("machine_code").ok_or(io::ErrorKind::NotFound)?;
    while let Some(name) = modules.keys().find(|name| mentions(&reached, name)).cloned() {
        reached.extend(modules.remove(&name));
    }
    if mentions(&reached, "limits") {
        reached += &fs::read_to_string(LIMITS_FILE)?;
    }
    let lock = fs::read_to_string(LOCK_FILE)?;
    let is_library = |package: &&str| LIBRARIES.iter().any(|name| package.starts_with(name));
    let libraries: Vec<&str> = lock.split("\nname = \"").filter(is_library).collect();
    let mut hasher = DefaultHasher::new();
    (reached, libraries).hash(&mut hasher);
    println!("cargo::rustc-env=QUORATE_COMPILER_FINGERPRINT={:016x}", hasher.finish());
    Ok(())
}

fn sorted_entries(folder: &Path) -> io::Result<Vec<std::path::PathBuf>> {
    let mut paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

/// Appends the Rust code of a file or a folder, without the lines that are comments.
fn append_sources(path: &Path, code: &mut String) -> io::Result<()> {
    if path.is_dir() {
        return sorted_entries(path)?.iter().try_for_each(|path| append_sources(path, code));
    }
    if path.extension().is_some_and(|extension| extension == "rs") {
        let text = fs::read_to_string(path)?;
        code.extend(text.split_inclusive('\n').filter(|line| !line.trim_start().starts_with("//")));
    }
    Ok(())
}

/// Returns whether `code` has a path through the module `name`.
fn mentions(code: &str, name: &str) -> bool {
    let is_in_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    code.match_indices(&format!("{name}::")).any(|(start, _)| !code[..start].ends_with(is_in_word))
}
