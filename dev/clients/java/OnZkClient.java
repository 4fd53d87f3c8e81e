import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.I0Itec.zkclient.IZkChildListener;
import org.I0Itec.zkclient.IZkDataListener;
import org.I0Itec.zkclient.IZkStateListener;
import org.I0Itec.zkclient.ZkClient;
import org.I0Itec.zkclient.exception.ZkBadVersionException;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.data.Stat;

/** What programs do with zkclient, through a server that is killed and started again. */
public final class OnZkClient {
    private OnZkClient() {}

    /** All that a client tells its listeners, in words. */
    private static final class Listener implements IZkDataListener, IZkChildListener, IZkStateListener {
        private final Check.Heard heard;

        Listener(Check.Heard heard) {
            this.heard = heard;
        }

        @Override
        public void handleDataChange(String path, Object data) {
            heard.add(path + " is " + data);
        }

        @Override
        public void handleDataDeleted(String path) {
            heard.add(path + " is deleted");
        }

        @Override
        public void handleChildChange(String path, List<String> children) {
            heard.add(path + " has " + (children == null ? null : Check.sorted(children)));
        }

        @Override
        public void handleStateChanged(KeeperState state) {
            heard.add(state.toString());
        }

        @Override
        public void handleNewSession() {
            heard.add("new session");
        }

        @Override
        public void handleSessionEstablishmentError(Throwable error) {
            heard.add(error.toString());
        }
    }

    public static void main(String[] args) throws Exception {
        // Two hosts: a connection that hangs costs half the session's time, not all of it.
        ZkClient client = new ZkClient(args[0] + "," + args[0], 30_000, 10_000);
        ZkClient other = new ZkClient(args[0], 30_000, 10_000);
        Check.Heard heard = new Check.Heard();
        Listener listener = new Listener(heard);
        client.subscribeStateChanges(listener);
        client.subscribeChildChanges("/app", listener);
        client.subscribeDataChanges("/app/settings", listener);

        other.createPersistent("/app/settings", true);
        heard.await("/app has [settings]");
        other.writeData("/app/settings", "one");
        heard.await("/app/settings is one");
        Check.equal("objects are kept", list(1, "a"), written(client, list(1, "a")));
        Check.equal("sequential", "/app/task-0000000002", client.createPersistentSequential("/app/task-", "x"));
        client.updateDataSerialized("/app/object", (List<Object> old) -> list(old.size()));
        Check.equal("updated", list(2), client.readData("/app/object"));
        versions(client);
        client.createEphemeral("/app/mine", "here");

        Check.ask("kill and restart");
        heard.await("Disconnected");
        // Waits for the server.
        client.writeData("/app/object", "written");
        heard.await("SyncConnected");
        Check.equal("written through the restart", "written", other.readData("/app/object"));
        Check.that("the ephemeral is there", other.exists("/app/mine"));
        other.writeData("/app/settings", "two");
        heard.await("/app/settings is two");
        other.delete("/app/settings");
        heard.await("/app/settings is deleted");
        Check.that("awaited", client.waitUntilExists("/app/mine", TimeUnit.SECONDS, 10));
        client.close();
        Check.that("closing ends the ephemeral", !other.exists("/app/mine"));
        Check.that("deleted with all below", other.deleteRecursive("/app") && !other.exists("/app"));
        other.close();
        System.out.println("done");
    }

    /** One of the lists that zkclient can read again. */
    private static List<Object> list(Object... items) {
        return new ArrayList<>(Arrays.asList(items));
    }

    private static Object written(ZkClient client, Object object) {
        client.createPersistent("/app/object", object);
        return client.readData("/app/object");
    }

    private static void versions(ZkClient client) {
        Stat stat = new Stat();
        client.readData("/app/object", stat);
        try {
            client.writeData("/app/object", "late", stat.getVersion() - 1);
        } catch (ZkBadVersionException e) {
            System.out.println("ok an old version is refused");
            return;
        }
        throw new AssertionError("an old version is taken");
    }
}
