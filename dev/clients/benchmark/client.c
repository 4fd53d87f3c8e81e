/* The C client, asked as main.rs asks the others: client HOST:PORT get OUTSTANDING SECONDS. */

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

static atomic_long answered;
static atomic_int is_connected;
static zhandle_t *handle;

static void connected(zhandle_t *zh, int type, int state, const char *path, void *context) {
    if (state == ZOO_CONNECTED_STATE) is_connected = 1;
}

static void got(int code, const char *value, int length, const struct Stat *stat, const void *data) {
    if (code != ZOK || length == 0) {
        fprintf(stderr, "get: %d\n", code);
        exit(1);
    }
    answered++;
    zoo_aget(handle, "/value", 0, got, NULL);
}

int main(int argc, char **argv) {
    if (argc != 5) return 2;
    int outstanding = atoi(argv[3]), seconds = atoi(argv[4]);
    zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
    handle = zookeeper_init(argv[1], connected, 30000, NULL, NULL, 0);
    if (handle == NULL) return 1;
    for (int i = 0; i < 1000 && !is_connected; i++) usleep(10000);
    for (int i = 0; i < outstanding; i++) zoo_aget(handle, "/value", 0, got, NULL);
    sleep(1);
    long before = answered;
    sleep(seconds);
    printf("%ld\n", (answered - before) / seconds);
    /* Its threads would go on asking while it closes. */
    fflush(stdout);
    _exit(0);
}
