import java.io.FileInputStream;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ZKClientConfig;
import org.apache.zookeeper.data.Id;

/** Apache's client over TLS. It runs beside the stores of `tests/security/tls/clients.rs`. */
public class Secure {
    public static void main(String[] args) throws Exception {
        String server = args[0];
        ZooKeeper owner = connect(server, "owner", "TLSv1.3");
        byte[] large = new byte[900_000];
        new Random(1).nextBytes(large);
        owner.create("/own", large, Ids.CREATOR_ALL_ACL, CreateMode.PERSISTENT);
        Id id = owner.getACL("/own", null).get(0).getId();
        X509Certificate certificate = (X509Certificate) CertificateFactory.getInstance("X.509")
            .generateCertificate(new FileInputStream("owner.crt"));
        Id expected = new Id("x509", certificate.getSubjectX500Principal().getName());
        check(id.equals(expected), "the id is " + id + ", not " + expected);
        CountDownLatch changed = new CountDownLatch(1);
        check(Arrays.equals(owner.getData("/own", event -> changed.countDown(), null), large), "data");

        ZooKeeper other = connect(server, "other", "TLSv1.2");
        try {
            other.getData("/own", false, null);
            check(false, "another certificate passes the ACL");
        } catch (KeeperException.NoAuthException refused) {
            // Expected.
        }
        ZooKeeper root = connect(server, "root", "TLSv1.3");
        root.setData("/own", new byte[1], -1);
        check(changed.await(30, TimeUnit.SECONDS), "no watch event");
        for (ZooKeeper client : List.of(owner, other, root)) {
            client.close();
        }
    }

    static ZooKeeper connect(String server, String name, String protocol) throws Exception {
        ZKClientConfig config = new ZKClientConfig();
        config.setProperty("zookeeper.client.secure", "true");
        config.setProperty("zookeeper.clientCnxnSocket", "org.apache.zookeeper.ClientCnxnSocketNetty");
        config.setProperty("zookeeper.ssl.enabledProtocols", protocol);
        config.setProperty("zookeeper.ssl.keyStore.location", name + ".pem");
        config.setProperty("zookeeper.ssl.trustStore.location", "ca.crt");
        config.setProperty("zookeeper.ssl.trustStore.type", "PEM");
        return new ZooKeeper(server, 30_000, event -> {}, config);
    }

    static void check(boolean holds, String problem) {
        if (!holds) {
            System.out.println(problem);
            System.exit(1);
        }
    }
}
