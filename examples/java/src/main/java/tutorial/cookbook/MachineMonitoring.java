package tutorial.cookbook;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.concurrent.TimeoutException;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.nodes.PersistentNode;
import org.apache.curator.utils.ZKPaths;
import org.apache.zookeeper.CreateMode;
import tutorial.Connect;
import tutorial.Terminal;

/** Reports each line of standard input as a machine's status, or watches all machines. */
public final class MachineMonitoring {
    static void report(CuratorFramework curator, String name) throws Exception {
        byte[] status = "started".getBytes(UTF_8);
        var machine = new PersistentNode(
                curator, CreateMode.EPHEMERAL, false, "/machines/" + name, status);
        machine.start();
        if (!machine.waitForInitialCreate(30, SECONDS)) {
            throw new TimeoutException("the znode is not created");
        }

        while (Terminal.INPUT.hasNextLine()) {
            machine.setData(Terminal.INPUT.nextLine().getBytes(UTF_8));
        }
        machine.close();
    }

    static void watch(CuratorFramework curator) throws Exception {
        var machines = CuratorCache.build(curator, "/machines");
        machines.listenable().addListener((type, before, after) -> {
            String path = (after == null ? before : after).getPath();
            if (path.startsWith("/machines/")) {
                var news = after == null ? " is down" : ": " + new String(after.getData(), UTF_8);
                System.out.println(ZKPaths.getNodeFromPath(path) + news);
            }
        });
        machines.start();

        Terminal.waitForCtrlC();
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS)) {
            switch (args.length == 0 ? "" : args[0]) {
                case "report" -> report(curator, args[1]);
                case "watch" -> watch(curator);
                default -> throw new IllegalArgumentException("usage: report NAME | watch");
            }
        }
    }
}
