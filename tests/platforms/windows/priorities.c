/* Prints a line for each thread of the processes whose executable's path contains the argument: the process's id, its
 * priority class, and the thread's priority. */
#include <stdio.h>
#include <string.h>
#include <windows.h>

#include <tlhelp32.h>

int main(int count, char **arguments) {
    if (count != 2) return 2;
    HANDLE snapshot = CreateToolhelp32Snapshot(TH32CS_SNAPTHREAD, 0);
    THREADENTRY32 entry = {.dwSize = sizeof entry};
    for (BOOL found = Thread32First(snapshot, &entry); found; found = Thread32Next(snapshot, &entry)) {
        HANDLE process = OpenProcess(PROCESS_QUERY_LIMITED_INFORMATION, FALSE, entry.th32OwnerProcessID);
        HANDLE thread = OpenThread(THREAD_QUERY_INFORMATION, FALSE, entry.th32ThreadID);
        char path[4096];
        DWORD length = sizeof path;
        if (process && thread && QueryFullProcessImageNameA(process, 0, path, &length) && strstr(path, arguments[1]))
            printf("%lu %lu %d\n", entry.th32OwnerProcessID, GetPriorityClass(process), GetThreadPriority(thread));
        CloseHandle(thread);
        CloseHandle(process);
    }
    return 0;
}
