package tutorial.cookbook;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.cache.ChildData;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.nodes.PersistentNode;
import org.apache.curator.utils.ZKPaths;
import org.apache.zookeeper.CreateMode;
import tutorial.Connect;
import tutorial.Terminal;

/** Announces a server, or follows which servers are online. */
public final class ServersOnline {
    static void register(CuratorFramework curator, String name) throws Exception {
        var node = new PersistentNode(
                curator, CreateMode.EPHEMERAL, false, "/servers/" + name, new byte[0]);
        node.start();

        Terminal.waitForEnter();
        node.close();
    }

    static void follow(CuratorFramework curator) throws Exception {
        var servers = CuratorCache.build(curator, "/servers");
        servers.listenable().addListener((type, before, after) -> {
            var names = servers.stream().map(ChildData::getPath)
                    .filter(path -> path.startsWith("/servers/"))
                    .map(ZKPaths::getNodeFromPath);
            System.out.println("online: " + names.sorted().toList());
        });
        servers.start();

        Terminal.waitForCtrlC();
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS)) {
            switch (args.length == 0 ? "" : args[0]) {
                case "register" -> register(curator, args[1]);
                case "follow" -> follow(curator);
                default -> throw new IllegalArgumentException("usage: register NAME | follow");
            }
        }
    }
}
