/* Preloaded into a server, makes each of its syncs take DELAY_US microseconds more: see slow_disk.rs. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* True if STALL_FILE exists, and its content is a part of the file's path. */
static int is_stalled(int file) {
    char part[256] = "", link[32], path[4096] = "";
    int stall = open(STALL_FILE, O_RDONLY);
    if (stall < 0) return 0;
    ssize_t length = read(stall, part, sizeof part - 1);
    close(stall);

    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    return length <= 0 || (readlink(link, path, sizeof path - 1) > 0 && strstr(path, part));
}

static int slowly(long call, int file) {
    usleep(DELAY_US);
    if (access(SLOW_FILE, F_OK) == 0) sleep(2);
    while (is_stalled(file)) usleep(10000);
    return syscall(call, file);
}

int fsync(int file) { return slowly(SYS_fsync, file); }
int fdatasync(int file) { return slowly(SYS_fdatasync, file); }
