//! Maps anonymous memory.

pub(crate) use memmap2::MmapMut as Pages;

pub(crate) fn allocate(length_bytes: usize) -> std::io::Result<Pages> {
    let pages = Pages::map_anon(length_bytes)?;
    // Ignore failure, because ordinary pages work too.
    #[cfg(target_os = "linux")]
    let _ = pages.advise(memmap2::Advice::HugePage);
    Ok(pages)
}

#[cfg(target_os = "linux")]
pub(crate) fn resized(mut pages: Pages, length_bytes: usize) -> std::io::Result<Pages> {
    // SAFETY: the mapping has no file beyond whose end it could grow.
    unsafe { pages.remap(length_bytes, memmap2::RemapOptions::new().may_move(true)) }?;
    Ok(pages)
}
