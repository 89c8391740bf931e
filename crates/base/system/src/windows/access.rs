//! Reads and replaces the list of those who have access to a file.

use std::{ffi::c_void, fs::File, io, os::windows::io::AsRawHandle as _, ptr::null_mut};

use windows_sys::Win32::{
    Foundation::LocalFree,
    Security::{
        ACCESS_ALLOWED_ACE, ACE_HEADER, ACL, ACL_REVISION, AddAccessAllowedAceEx,
        Authorization::{GetSecurityInfo, SE_FILE_OBJECT},
        CONTAINER_INHERIT_ACE, DACL_SECURITY_INFORMATION, EqualSid, GetAce, GetTokenInformation,
        InitializeAcl, InitializeSecurityDescriptor, IsWellKnownSid, OBJECT_INHERIT_ACE,
        PROTECTED_DACL_SECURITY_INFORMATION, PSID, SE_DACL_PROTECTED, SECURITY_DESCRIPTOR,
        SetKernelObjectSecurity, SetSecurityDescriptorControl, SetSecurityDescriptorDacl, TOKEN_QUERY,
        TOKEN_USER, TokenUser, WinBuiltinAdministratorsSid, WinLocalSystemSid,
    },
    Storage::FileSystem::FILE_ALL_ACCESS,
    System::Threading::{GetCurrentProcess, OpenProcessToken},
};

use super::calls::{check, check_code, own_handle, size_bytes};

/// Aligned room for a short header and one security identifier, which has at most 68 bytes.
type IdentifierRoom = [u64; 16];
const ACCESS_ALLOWED_ACE_TYPE: u8 = 0;
const SECURITY_DESCRIPTOR_REVISION: u32 = 1;

/// Calls `work` with the identifier of this process's user, which is valid meanwhile.
fn with_own_user<T>(work: impl FnOnce(PSID) -> io::Result<T>) -> io::Result<T> {
    let mut room = IdentifierRoom::default();
    let user = room.as_mut_ptr().cast::<TOKEN_USER>();
    let mut token = null_mut();
    let mut length = 0;
    // SAFETY: all pointers lead to local variables of the stated sizes. The identifier lies in `room`.
    let identifier = unsafe {
        check(OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &raw mut token))?;
        let token = own_handle(token)?;
        let room_bytes = size_bytes::<IdentifierRoom>();
        check(GetTokenInformation(
            token.as_raw_handle(),
            TokenUser,
            user.cast(),
            room_bytes,
            &raw mut length,
        ))?;
        (*user).User.Sid
    };
    work(identifier)
}

/// Admits this user alone, also to what is created in a folder later. The handle needs `READ_CONTROL` and `WRITE_DAC`.
///
/// `SetSecurityInfo` would also change what a folder holds already, but under wine it adds the entries of the parent.
pub(super) fn admit_only_own_user(file: &File) -> io::Result<()> {
    let inheritance = if file.metadata()?.is_dir() { OBJECT_INHERIT_ACE | CONTAINER_INHERIT_ACE } else { 0 };
    // A protected list inherits no entries.
    let parts = DACL_SECURITY_INFORMATION | PROTECTED_DACL_SECURITY_INFORMATION;
    let mut room = IdentifierRoom::default();
    let list = room.as_mut_ptr().cast::<ACL>();
    let mut descriptor = SECURITY_DESCRIPTOR::default();
    let descriptor = (&raw mut descriptor).cast();
    // SAFETY: the list has the stated size and outlives the descriptor, and the handle and the identifier are valid.
    with_own_user(|user| unsafe {
        check(InitializeAcl(list, size_bytes::<IdentifierRoom>(), ACL_REVISION))?;
        check(AddAccessAllowedAceEx(list, ACL_REVISION, inheritance, FILE_ALL_ACCESS, user))?;
        check(InitializeSecurityDescriptor(descriptor, SECURITY_DESCRIPTOR_REVISION))?;
        check(SetSecurityDescriptorDacl(descriptor, 1, list, 0))?;
        check(SetSecurityDescriptorControl(descriptor, SE_DACL_PROTECTED, SE_DACL_PROTECTED))?;
        check(SetKernelObjectSecurity(file.as_raw_handle(), parts, descriptor))
    })
}

/// Returns whether the list admits anybody but this user, the system and the administrators.
pub(super) fn admits_others(file: &File) -> io::Result<bool> {
    let mut list = null_mut();
    let mut descriptor = null_mut();
    // SAFETY: the handle is open. The list lies in the descriptor, which is freed after its last use.
    with_own_user(|user| unsafe {
        check_code(GetSecurityInfo(
            file.as_raw_handle(),
            SE_FILE_OBJECT,
            DACL_SECURITY_INFORMATION,
            null_mut(),
            null_mut(),
            &raw mut list,
            null_mut(),
            &raw mut descriptor,
        ))?;
        // A file without a list is open to all.
        let admits = list.is_null() || (0..(*list).AceCount).any(|index| admits_other(list, index, user));
        LocalFree(descriptor);
        Ok(admits)
    })
}

/// # Safety
/// The list and the identifier must be valid.
unsafe fn admits_other(list: *const ACL, index: u16, user: PSID) -> bool {
    let mut entry: *mut c_void = null_mut();
    // SAFETY: every entry begins with a header, and one of this type ends in an identifier.
    unsafe {
        if GetAce(list, index.into(), &raw mut entry) == 0
            || (*entry.cast::<ACE_HEADER>()).AceType != ACCESS_ALLOWED_ACE_TYPE
        {
            return false;
        }
        let admitted: PSID = (&raw mut (*entry.cast::<ACCESS_ALLOWED_ACE>()).SidStart).cast();
        let trusted = [WinLocalSystemSid, WinBuiltinAdministratorsSid];
        EqualSid(admitted, user) == 0 && trusted.iter().all(|kind| IsWellKnownSid(admitted, *kind) == 0)
    }
}
