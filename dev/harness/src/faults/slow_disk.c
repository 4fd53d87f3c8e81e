/* Preloaded into a server, makes each of its syncs take DELAY_US microseconds more: see slow_disk.rs. */
#include <sys/syscall.h>
#include <unistd.h>

static int slowly(long call, int file) {
    usleep(DELAY_US);
    if (access(SLOW_FILE, F_OK) == 0) sleep(2);
    while (access(STALL_FILE, F_OK) == 0) usleep(10000);
    return syscall(call, file);
}

int fsync(int file) { return slowly(SYS_fsync, file); }
int fdatasync(int file) { return slowly(SYS_fdatasync, file); }
