/* Runs the commands of tests/server/limits/refusals.rs. Argument: the server. */

#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <zookeeper/zookeeper.h>

static sem_t connected, replies;
static int first_error;
static char data[100000];

static void on_event(zhandle_t *client, int type, int state, const char *path, void *context) {
    sem_post(&connected);
}

static void on_reply(int code, const struct Stat *stat, const void *context) {
    first_error = first_error ? first_error : code;
    sem_post(&replies);
}

static int set(zhandle_t *client, int count, int bytes) {
    first_error = 0;
    for (int i = 0; i < count; i++) {
        int code = zoo_aset(client, "/app", data, bytes, -1, on_reply, NULL);
        if (code != ZOK) {
            return code;
        }
    }
    for (int i = 0; i < count; i++) {
        sem_wait(&replies);
    }
    return first_error;
}

static long run(zhandle_t *client, const char *line) {
    int count, bytes;
    struct Stat stat;
    if (sscanf(line, "set %d %d", &count, &bytes) == 2) {
        return set(client, count, bytes);
    }
    if (strcmp(line, "lock") == 0) {
        return zoo_create(client, "/app/lock-", NULL, -1, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL_SEQUENTIAL, NULL, 0);
    }
    if (strcmp(line, "watch") == 0) {
        return zoo_exists(client, "/app", 1, &stat);
    }
    if (strcmp(line, "multi") == 0) {
        zoo_op_t op;
        zoo_op_result_t result;
        zoo_set_op_init(&op, "/app", data, 8000, -1, &stat);
        return zoo_multi(client, 1, &op, &result);
    }
    return zoo_client_id(client)->client_id;
}

int main(int argc, char **argv) {
    sem_init(&connected, 0, 0);
    sem_init(&replies, 0, 0);
    setlinebuf(stdout);
    zhandle_t *client = zookeeper_init(argv[1], on_event, 6000, NULL, NULL, 0);
    sem_wait(&connected);
    puts("ready");
    for (char line[64]; scanf(" %63[^\n]", line) == 1;) {
        printf("%s -> %ld\n", line, run(client, line));
    }
    return zookeeper_close(client);
}
