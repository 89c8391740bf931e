//! Fuzzes the host calls of the third rules: sensible ones against a simple model, and wild ones against a second
//! sandbox that counts with fuel.

use std::collections::{BTreeMap, BTreeSet};

use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::IndexedRandom};

use crate::call_script::{CallScript, FUNCTIONS, MEMORY_BYTES, ScriptRunner};

const ROOM_BYTES: usize = 1 << 20;
const CALLS: usize = 300;

enum ModelInode {
    Folder,
    File(Vec<u8>),
    Link(String),
}

struct ModelDescriptor {
    inode: usize,
    offset: usize,
    reads: bool,
    writes: bool,
    appends: bool,
}

/// A file system as a map of whole paths. It says what a call answers or that it fails, but not why.
struct FileModel {
    paths: BTreeMap<Vec<String>, usize>,
    inodes: Vec<ModelInode>,
    /// From number 4 on.
    descriptors: BTreeMap<usize, ModelDescriptor>,
}

impl FileModel {
    fn new() -> Self {
        let paths = BTreeMap::from([(Vec::new(), 0), (vec!["tmp".to_owned()], 1)]);
        Self { paths, inodes: vec![ModelInode::Folder, ModelInode::Folder], descriptors: BTreeMap::new() }
    }

    fn at(&self, path: &[String]) -> Option<&ModelInode> {
        self.paths.get(path).map(|inode| &self.inodes[*inode])
    }

    fn is_folder(&self, path: &[String]) -> bool {
        matches!(self.at(path), Some(ModelInode::Folder))
    }

    fn below(&self, folder: &[String]) -> Vec<Vec<String>> {
        self.paths.keys().filter(|path| path.starts_with(folder)).cloned().collect()
    }

    fn resolve(&self, path: &str, follows: bool) -> Option<Vec<String>> {
        let mut names: Vec<&str> = path.rsplit('/').collect();
        let mut resolved = Vec::new();
        let mut links = 0;
        while let Some(name) = names.pop() {
            (self.is_folder(&resolved) && links <= 40).then_some(())?;
            match name {
                "." => {}
                ".." => drop(resolved.pop()?),
                _ => resolved.push(name.to_owned()),
            }
            if let Some(ModelInode::Link(target)) =
                self.at(&resolved).filter(|_| follows || !names.is_empty())
            {
                names.extend(target.rsplit('/'));
                resolved.pop();
                links += 1;
            }
        }
        Some(resolved)
    }

    fn length(&self, inode: usize) -> usize {
        match &self.inodes[inode] {
            ModelInode::Folder => 0,
            ModelInode::File(bytes) => bytes.len(),
            ModelInode::Link(target) => target.len(),
        }
    }

    fn room(&self) -> usize {
        let open = self.descriptors.values().map(|descriptor| descriptor.inode);
        let used: BTreeSet<usize> = self.paths.values().copied().chain(open).collect();
        ROOM_BYTES - used.into_iter().map(|inode| self.length(inode)).sum::<usize>()
    }

    fn create(&mut self, path: Vec<String>, inode: ModelInode) -> Option<()> {
        self.at(&path).is_none().then_some(())?;
        self.paths.insert(path, self.inodes.len());
        self.inodes.push(inode);
        Some(())
    }

    fn status(&self, inode: usize) -> String {
        let names = self.paths.values().filter(|other| **other == inode).count();
        match &self.inodes[inode] {
            ModelInode::Folder => "folder".to_owned(),
            ModelInode::Link(_) => "link".to_owned(),
            ModelInode::File(bytes) => format!("{} bytes, {names} names", bytes.len()),
        }
    }

    fn answer(&mut self, line: &str) -> Option<String> {
        let words: Vec<&str> = line.split(' ').collect();
        if words[1] == "3" { self.path_answer(&words) } else { self.descriptor_answer(&words) }
    }

    fn path_answer(&mut self, words: &[&str]) -> Option<String> {
        if words[0] == "list" {
            let names = self.paths.keys().filter(|path| path.len() == 1).map(|path| path[0].as_str());
            return Some([".", ".."].into_iter().chain(names).collect::<Vec<_>>().join(" "));
        }
        let has = |flag: &str| words.get(3).is_some_and(|flags| flags.split('+').any(|one| one == flag));
        let must_be_new = words[0] == "open" && has("create") && has("new");
        let follows = matches!(words[0], "open" | "stat") && !has("nofollow") && !must_be_new;
        let path = self.resolve(words[2], follows)?;
        match words[0] {
            "stat" => return Some(self.status(*self.paths.get(&path)?)),
            "open" => {
                if has("create") && (must_be_new || self.at(&path).is_none()) {
                    self.create(path.clone(), ModelInode::File(Vec::new()))?;
                }
                let inode = *self.paths.get(&path)?;
                match &mut self.inodes[inode] {
                    ModelInode::File(bytes) if has("truncate") => bytes.clear(),
                    ModelInode::File(_) => {}
                    ModelInode::Folder if !["create", "truncate", "write"].into_iter().any(has) => {}
                    _ => return None,
                }
                let number = (4..=usize::MAX).find(|number| !self.descriptors.contains_key(number))?;
                let reads = has("read") || !has("write");
                let opened =
                    ModelDescriptor { inode, offset: 0, reads, writes: has("write"), appends: has("append") };
                self.descriptors.insert(number, opened);
                return Some(number.to_string());
            }
            "mkdir" => self.create(path, ModelInode::Folder)?,
            "symlink" if words[4].len() <= self.room() => {
                self.create(path, ModelInode::Link(words[4].to_owned()))?;
            }
            "rmdir" if self.is_folder(&path) && self.below(&path).len() == 1 => {
                self.paths.remove(&path).map(drop)?;
            }
            "unlink" if !self.is_folder(&path) => self.paths.remove(&path).map(drop)?,
            "link" if !self.is_folder(&path) => {
                let target = self.resolve(words[4], false).filter(|target| self.at(target).is_none())?;
                self.paths.insert(target, *self.paths.get(&path)?);
            }
            "rename" => self.rename(&path, &self.resolve(words[4], false)?)?,
            _ => return None,
        }
        Some("ok".to_owned())
    }

    fn rename(&mut self, source: &[String], target: &[String]) -> Option<()> {
        if self.paths.get(target) == Some(self.paths.get(source)?) {
            return Some(());
        }
        let can_replace = self.below(target).len() == 1 && self.is_folder(source) == self.is_folder(target);
        (!target.starts_with(source) && (self.at(target).is_none() || can_replace)).then_some(())?;
        for path in self.below(source) {
            let inode = self.paths.remove(&path)?;
            self.paths.insert([target, &path[source.len()..]].concat(), inode);
        }
        Some(())
    }

    fn descriptor_answer(&mut self, words: &[&str]) -> Option<String> {
        let number = |index: usize| words[index].parse::<usize>().unwrap();
        let fd = number(1);
        let inode = self.descriptors.get(&fd)?.inode;
        let room = self.room();
        match words[0] {
            "fstat" => return Some(self.status(inode)),
            "fd_close" => return self.descriptors.remove(&fd).map(|_| "ok".to_owned()),
            "fd_renumber" => {
                self.descriptors.get(&number(2))?;
                let moved = self.descriptors.remove(&fd)?;
                self.descriptors.insert(number(2), moved);
                return Some("ok".to_owned());
            }
            _ => {}
        }
        let descriptor = self.descriptors.get_mut(&fd)?;
        let ModelInode::File(bytes) = &mut self.inodes[inode] else { return None };
        let length_max = bytes.len() + room;
        match words[0] {
            "seek" => {
                descriptor.offset = [0, descriptor.offset, bytes.len()][number(3)] + number(2);
                Some(descriptor.offset.to_string())
            }
            "read" | "pread" if descriptor.reads => {
                let start = if words[0] == "read" { descriptor.offset } else { number(3) };
                let rest = bytes.get(start..).unwrap_or_default();
                let read = &rest[..rest.len().min(number(2))];
                descriptor.offset += if words[0] == "read" { read.len() } else { 0 };
                Some(format!("'{}'", read.escape_ascii()))
            }
            "write" | "pwrite" if descriptor.writes => {
                let own = if descriptor.appends { bytes.len() } else { descriptor.offset };
                let start = if words[0] == "write" { own } else { number(3) };
                let end = Some(length_max.min(start + words[2].len())).filter(|end| *end > start)?;
                bytes.resize(bytes.len().max(end), 0);
                bytes[start..end].copy_from_slice(&words[2].as_bytes()[..end - start]);
                descriptor.offset = if words[0] == "write" { end } else { descriptor.offset };
                Some((end - start).to_string())
            }
            "fd_filestat_set_size" if descriptor.writes && number(2) <= length_max => {
                bytes.resize(number(2), 0);
                Some("ok".to_owned())
            }
            _ => None,
        }
    }
}

fn pick<T: Copy>(random: &mut SmallRng, choices: &[T]) -> T {
    *choices.choose(random).expect("a choice")
}

fn random_path(random: &mut SmallRng) -> String {
    let folders = pick(random, &["", "", "", "", "a/", "b/", "tmp/", "./", "a/../", "a/b/", "tmp/a/", "../"]);
    format!("{folders}{}", pick(random, &["a", "b", "c", "tmp"]))
}

/// Returns a call that often succeeds, in the folder `root`.
fn random_call(random: &mut SmallRng, root: usize) -> String {
    let path = random_path(random);
    let other = random_path(random);
    let fd = root + random.random_range(1..4);
    let offset = pick(random, &[0, 1, 3, 9, 20, ROOM_BYTES / 2, ROOM_BYTES - 20, ROOM_BYTES - 3]);
    let text: String = (0..random.random_range(1..30)).map(|_| random.random_range('a'..='z')).collect();
    let flags =
        ["create", "write", "read", "create", "write", "read", "new", "truncate", "append", "nofollow"];
    let flags: Vec<_> = flags.into_iter().filter(|_| random.random_bool(0.4)).collect();
    let flags = flags.join("+");
    match random.random_range(0..24) {
        0..3 => format!("open {root} {path} {flags}"),
        3..5 => format!("stat {root} {path} {flags}"),
        5 => format!("mkdir {root} {path}"),
        6 => format!("rmdir {root} {path}"),
        7..9 => format!("unlink {root} {path}"),
        9 => format!("symlink {root} {path} to {other}"),
        10 => format!("link {root} {path} {root} {other}"),
        11 => format!("rename {root} {path} {root} {other}"),
        12 => format!("list {root} 200 0"),
        13 => format!("fstat {fd}"),
        14..16 => format!("fd_close {fd}"),
        16 => format!("fd_renumber {fd} {}", root + 1),
        17 => format!("seek {fd} {offset} {}", random.random_range(0..3)),
        18 => format!("read {fd} {}", text.len()),
        19 => format!("pread {fd} 40 {offset}"),
        20..22 => format!("write {fd} {text}"),
        22 => format!("pwrite {fd} {text} {offset}"),
        _ => format!("fd_filestat_set_size {fd} {offset}"),
    }
}

/// Returns a call that would change something, but has a pointer outside the memory. Address 0 has the path `a`.
fn faulty_call(random: &mut SmallRng) -> String {
    let wild = pick(random, &[MEMORY_BYTES - 1, MEMORY_BYTES, 1 << 31, u32::MAX.into()]);
    let fd = random.random_range(4..7);
    match random.random_range(0..5) {
        0 => format!("path_open 3 1 0 1 9 66 0 0 {wild}"),
        1 => format!("path_rename 3 0 1 3 {wild} 2"),
        2 => format!("path_symlink {wild} 2 3 0 1"),
        3 => format!("fd_seek {fd} 5 0 {wild}"),
        _ => format!("fd_write {fd} {wild} 1 8"),
    }
}

#[test]
fn random_calls_answer_as_a_model_does() {
    let mut runner = ScriptRunner::start();
    let mut seen = BTreeSet::new();
    for seed in 0..test_scale::at_least(100) {
        let mut random = SmallRng::seed_from_u64(seed);
        let mut model = FileModel::new();
        let mut script = CallScript::default();
        script.place(b"a");
        let mut calls = Vec::new();
        for _ in 0..CALLS {
            let is_faulty = random.random_bool(0.1);
            let call = if is_faulty { faulty_call(&mut random) } else { random_call(&mut random, 3) };
            let expected = if is_faulty { None } else { model.answer(&call) };
            script.add(&call);
            calls.push((call, expected));
        }
        for (index, (found, (call, expected))) in runner.answers(&script).into_iter().zip(calls).enumerate() {
            let has_failed = found.starts_with('E');
            assert_eq!(
                (!has_failed).then_some(&found),
                expected.as_ref(),
                "seed {seed}, call {index}: {call}: {found}"
            );
            seen.insert(if has_failed { found } else { call.split(' ').next().unwrap().to_owned() });
        }
    }
    for reached in
        ["rename", "link", "rmdir", "pwrite", "fd_renumber", "ENOSPC", "ELOOP", "EFAULT", "ENOTEMPTY"]
    {
        assert!(seen.contains(reached), "{reached} is not among {seen:?}");
    }
}

#[test]
fn wild_calls_give_the_same_bytes_and_count_in_two_sandboxes() {
    let edges =
        [MEMORY_BYTES - 1, MEMORY_BYTES, 1 << 31, u32::MAX.into(), i64::MAX.cast_unsigned(), u64::MAX];
    let functions: Vec<_> = FUNCTIONS.split_whitespace().filter_map(|pair| pair.split_once(':')).collect();
    let mut runners = [ScriptRunner::start(), ScriptRunner::start_with(&["--fuel"])];
    for runner in &mut runners {
        runner.mount_tree("/data/a", &[("a", "one"), ("b/c", "two")]);
        runner.request.runs[0].input_path = Some("/input/a".to_owned());
        runner.request.setup.outputs = vec!["a".to_owned(), "c".to_owned()];
    }
    let mut complete = 0;
    for seed in 0..test_scale::at_least(100) {
        let mut random = SmallRng::seed_from_u64(seed);
        let mut script = CallScript::default();
        for _ in 0..CALLS {
            script.add(&random_call(&mut random, 4));
            let (name, parameters) = pick(&mut random, &functions);
            let argument = |_| match random.random_range(0..10) {
                0 => pick(&mut random, &edges),
                1..4 => random.random_range(0..2000),
                // Standard output must stay open.
                _ if name == "fd_close" || name.ends_with("rights") || name == "fd_renumber" => {
                    random.random_range(5..9)
                }
                _ => random.random_range(0..9),
            };
            script.add_raw(name, &parameters.chars().map(argument).collect::<Vec<_>>());
        }
        let [counted, with_fuel] = runners.each_mut().map(|runner| runner.report(&script));
        assert!(counted == with_fuel, "seed {seed}");
        complete += usize::from(counted.run.result().is_some_and(|output| !output.is_empty()));
    }
    assert!(complete > 75, "only {complete} scripts reached their end");
}
