package tutorial.cookbook;

import static java.nio.charset.StandardCharsets.UTF_8;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.state.ConnectionState;
import tutorial.Connect;
import tutorial.Terminal;

/** Puts a mail into a queue, or sends the queued mails. */
public final class Queues {
    /** Stores a mail as UTF-8, which the shell and Rust can read too. */
    private static final class Utf8 implements QueueSerializer<String> {
        @Override
        public byte[] serialize(String mail) {
            return mail.getBytes(UTF_8);
        }

        @Override
        public String deserialize(byte[] bytes) {
            return new String(bytes, UTF_8);
        }
    }

    /** Curator removes a mail when consumeMessage returns, and keeps it if that throws. */
    private static final class Sender implements QueueConsumer<String> {
        @Override
        public void consumeMessage(String mail) {
            System.out.println("sending " + mail);
            Terminal.waitForEnter();
        }

        @Override
        public void stateChanged(CuratorFramework curator, ConnectionState state) {
            System.out.println("connection: " + state);
        }
    }

    /** Without a consumer, the queue only produces. */
    static DistributedQueue<String> open(CuratorFramework curator, QueueConsumer<String> consumer)
            throws Exception {
        var queue = QueueBuilder.builder(curator, consumer, new Utf8(), "/mails")
                .lockPath("/mails-claims")
                .putInBackground(false)
                .executor(attempt -> {
                    releaseOwnClaims(curator);
                    attempt.run();
                })
                .buildQueue();
        queue.start();
        return queue;
    }

    /**
     * If the reply to a claim is lost, Curator takes that claim for another consumer's, and nobody
     * gets the mail. Between two mails this session should have no claim, so any can go.
     */
    private static void releaseOwnClaims(CuratorFramework curator) {
        try {
            for (String name : curator.getChildren().forPath("/mails-claims")) {
                var stat = curator.checkExists().forPath("/mails-claims/" + name);
                long session = curator.getZookeeperClient().getZooKeeper().getSessionId();
                if (stat != null && stat.getEphemeralOwner() == session) {
                    curator.delete().quietly().forPath("/mails-claims/" + name);
                }
            }
        } catch (Exception error) {
            // An exception would end the consumer. Curator calls again after it has reconnected.
            System.out.println("cannot check the claims: " + error);
        }
    }

    static void put(CuratorFramework curator, String mail) throws Exception {
        try (var queue = open(curator, null)) {
            queue.put(mail);
        }
    }

    static void take(CuratorFramework curator) throws Exception {
        open(curator, new Sender());
        Terminal.waitForCtrlC();
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS)) {
            switch (args.length == 0 ? "" : args[0]) {
                case "put" -> put(curator, args[1]);
                case "take" -> take(curator);
                default -> throw new IllegalArgumentException("usage: put MAIL | take");
            }
        }
    }
}
