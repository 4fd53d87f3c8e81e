import java.util.List;
import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;

/** Runs the commands of tests/server/limits/refusals.rs. Argument: the server. */
public class Refused {
    static int set(ZooKeeper client, int count, int bytes) throws InterruptedException {
        CountDownLatch replies = new CountDownLatch(count);
        AtomicInteger error = new AtomicInteger();
        for (int i = 0; i < count; i++) {
            client.setData("/app", new byte[bytes], -1, (code, path, context, stat) -> {
                error.compareAndSet(0, code);
                replies.countDown();
            }, null);
        }
        replies.await();
        return error.get();
    }

    static long run(ZooKeeper client, String[] words) throws InterruptedException {
        try {
            switch (words[0]) {
                case "lock" -> client.create("/app/lock-", null, Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL_SEQUENTIAL);
                case "watch" -> client.exists("/app", true);
                case "multi" -> client.multi(List.of(Op.setData("/app", new byte[8000], -1)));
                case "set" -> {
                    return set(client, Integer.parseInt(words[1]), Integer.parseInt(words[2]));
                }
                default -> {
                    return client.getSessionId();
                }
            }
            return 0;
        } catch (KeeperException error) {
            return error.code().intValue();
        }
    }

    public static void main(String[] args) throws Exception {
        CountDownLatch connected = new CountDownLatch(1);
        ZooKeeper client = new ZooKeeper(args[0], 6000, event -> connected.countDown());
        connected.await();
        System.out.println("ready");
        for (Scanner input = new Scanner(System.in); input.hasNextLine();) {
            String line = input.nextLine();
            System.out.println(line + " -> " + run(client, line.split(" ")));
        }
    }
}
