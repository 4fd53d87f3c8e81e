import java.util.List;
import java.util.Scanner;
import org.apache.hadoop.ha.ActiveStandbyElector;
import org.apache.zookeeper.ZooDefs.Ids;

/** The elector of HDFS and YARN, for tests/server/limits/refusals.rs. Argument: the server. */
public class RefusedHadoop implements ActiveStandbyElector.ActiveStandbyElectorCallback {
    /** Hadoop's default. */
    static final int RETRIES = 3;

    volatile String state = "waiting";

    @Override
    public void becomeActive() {
        state = "active";
    }

    @Override
    public void becomeStandby() {
        state = "standby";
    }

    @Override
    public void enterNeutralMode() {
        state = "waiting";
    }

    @Override
    public void notifyFatalError(String message) {
        state = "failed: " + message;
    }

    @Override
    public void fenceOldActive(byte[] data) {
        state = "failed: there is no other candidate to fence";
    }

    public static void main(String[] args) throws Exception {
        RefusedHadoop candidate = new RefusedHadoop();
        ActiveStandbyElector elector =
            new ActiveStandbyElector(args[0], 6000, "/app", Ids.OPEN_ACL_UNSAFE, List.of(), candidate, RETRIES, null);
        System.out.println("ready");
        for (Scanner input = new Scanner(System.in); input.hasNextLine();) {
            String line = input.nextLine();
            if (line.equals("start")) {
                elector.joinElection("rm1".getBytes());
            }
            System.out.println(line + " -> " + candidate.state);
        }
    }
}
