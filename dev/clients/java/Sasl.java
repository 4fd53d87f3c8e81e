import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ZKClientConfig;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.Id;

/**
 * Runs each line of its input, `ADDRESS SECTION COMMAND [PATH [SCHEME:ID]]`, in a new session that
 * logs in with that section of the JAAS file, or without SASL if the section is `-`.
 */
public final class Sasl {
    public static void main(String[] arguments) throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            System.out.println(line + " -> " + run(line.split(" ")));
        }
        System.exit(0);
    }

    private static String run(String[] words) throws Exception {
        boolean hasSasl = !words[1].equals("-");
        ZKClientConfig config = new ZKClientConfig();
        Map.of(
            "zookeeper.sasl.client", String.valueOf(hasSasl),
            "zookeeper.sasl.clientconfig", words[1],
            "zookeeper.server.principal", "zookeeper/localhost",
            "zookeeper.fips-mode", "false").forEach(config::setProperty);
        KeeperState ready = hasSasl ? KeeperState.SaslAuthenticated : KeeperState.SyncConnected;
        CompletableFuture<KeeperState> state = new CompletableFuture<>();
        ZooKeeper client = new ZooKeeper(words[0], 30_000, event -> {
            if (event.getState() == ready || event.getState() == KeeperState.AuthFailed) {
                state.complete(event.getState());
            }
        }, config);
        try {
            return state.get(30, TimeUnit.SECONDS) == ready ? execute(client, words) : "AuthFailed";
        } catch (KeeperException error) {
            return error.code().name();
        } finally {
            // Closing takes a tenth of a second or more, which no test needs to wait for.
            CompletableFuture.runAsync(() -> {
                try {
                    client.close();
                } catch (InterruptedException interrupted) {
                    Thread.currentThread().interrupt();
                }
            });
        }
    }

    private static String execute(ZooKeeper client, String[] words) throws Exception {
        switch (words[2]) {
            case "whoami":
                return client.whoAmI().stream()
                    .filter(info -> !info.getAuthScheme().equals("ip"))
                    .map(info -> info.getAuthScheme() + ":" + info.getUser())
                    .sorted()
                    .collect(Collectors.joining(" "));
            case "create":
                String[] id = words[4].split(":", 2);
                ACL entry = new ACL(ZooDefs.Perms.ALL, new Id(id[0], id[1]));
                List<ACL> acl = java.util.Collections.singletonList(entry);
                client.create(words[3], new byte[0], acl, CreateMode.PERSISTENT);
                return "OK";
            case "acl":
                Id stored = client.getACL(words[3], null).get(0).getId();
                return stored.getScheme() + ":" + stored.getId();
            case "get":
                client.getData(words[3], false, null);
                return "OK";
            case "set":
                client.setData(words[3], new byte[1], -1);
                return "OK";
            default:
                throw new IllegalArgumentException(words[2]);
        }
    }
}
