//! Maps anonymous memory.

pub(crate) use memmap2::MmapMut as Pages;

pub(crate) fn allocate(length_bytes: usize) -> std::io::Result<Pages> {
    let pages = Pages::map_anon(length_bytes)?;
    // Ignore failure, because ordinary pages work too.
    #[cfg(target_os = "linux")]
    let _ = pages.advise(memmap2::Advice::HugePage);
    Ok(pages)
}
