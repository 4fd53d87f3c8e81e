import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.security.KeyStore;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509KeyManager;
import org.apache.zookeeper.common.QuorumX509Util;
import org.apache.zookeeper.common.X509Util;
import org.apache.zookeeper.common.ZKConfig;

/**
 * The Java sides of `tests/security/tls/differential.rs`. Each input line is a side (`member` or
 * `peer`), a port to dial or `listen`, and settings. A side that accepts a peer sends it one byte.
 */
public class Handshakes {
    static final int TIMEOUT_MS = 60_000;
    static final byte[] LOOPBACK = {127, 0, 0, 1};

    interface Side {
        /** Wraps an accepted socket, or returns a socket for dialing if it is null. */
        SSLSocket open(Socket accepted) throws Exception;
    }

    public static void main(String[] args) throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            Map<String, String> settings = new HashMap<>();
            Arrays.stream(words).skip(2).map(word -> word.split("=", 2)).forEach(it -> settings.put(it[0], it[1]));
            // A broken peer is a fault of the test, so it ends the program.
            Side peer = words[0].equals("peer") ? peer(settings) : null;
            try {
                Side side = peer != null ? peer : member(settings);
                int result = words[1].equals("listen")
                    ? listen(side) : dial(side, settings.get("host"), Integer.parseInt(words[1]));
                System.out.println("=> " + result);
            } catch (Exception refusal) {
                System.out.println("=> " + refusal);
            }
        }
    }

    /** The sockets of Apache ZooKeeper's quorum and election ports. */
    static Side member(Map<String, String> settings) throws Exception {
        ZKConfig config = new ZKConfig();
        settings.forEach((key, value) ->
            config.setProperty((key.equals("fips-mode") ? "zookeeper." : "zookeeper.ssl.quorum.") + key, value));
        var context = new QuorumX509Util().createSSLContextAndOptions(config);
        return accepted -> accepted == null
            ? context.createSSLSocket() : context.createSSLSocket(accepted, accepted.getInputStream().readNBytes(5));
    }

    /** A peer that checks no name, and presents its certificate whichever issuers are asked for. */
    static Side peer(Map<String, String> settings) throws Exception {
        String file = settings.get("peer");
        String password = file.endsWith(".pem") ? "" : "changeit";
        KeyStore store = X509Util.loadKeyStore(file, password, null);
        String alias = store.aliases().nextElement();
        var chain = Arrays.stream(store.getCertificateChain(alias)).toArray(X509Certificate[]::new);
        KeyManager[] keys = {new OnlyKey((PrivateKey) store.getKey(alias, password.toCharArray()), chain)};
        TrustManager[] trust = {X509Util.createTrustManager("trust.pem", "", null, false, false, false, false, false, true)};
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(keys, trust, null);
        return accepted -> {
            var factory = context.getSocketFactory();
            var socket = (SSLSocket) (accepted == null ? factory.createSocket() : factory.createSocket(accepted, null, true));
            socket.setNeedClientAuth(true);
            socket.setEnabledProtocols(new String[] {settings.get("version")});
            if (settings.containsKey("suite")) {
                socket.setEnabledCipherSuites(new String[] {settings.get("suite")});
            }
            return socket;
        };
    }

    /** Serves one connection in the background, and returns the port. */
    static int listen(Side side) throws Exception {
        ServerSocket listener = new ServerSocket(0, 1, InetAddress.getByAddress(LOOPBACK));
        listener.setSoTimeout(TIMEOUT_MS);
        new Thread(() -> {
            try (listener; Socket accepted = listener.accept()) {
                accepted.setSoTimeout(TIMEOUT_MS);
                accepted.setTcpNoDelay(true);
                SSLSocket socket = side.open(accepted);
                socket.getOutputStream().write(1);
                socket.getInputStream().read();
            } catch (Exception refusal) {
                // The dialing side reports that no byte arrived.
            }
        }).start();
        return listener.getLocalPort();
    }

    /** Returns the byte that arrives, or -1. */
    static int dial(Side side, String host, int port) throws Exception {
        InetAddress address = InetAddress.getByAddress(host.equals("127.0.0.1") ? null : host, LOOPBACK);
        try (SSLSocket socket = side.open(null)) {
            socket.setSoTimeout(TIMEOUT_MS);
            socket.setTcpNoDelay(true);
            socket.connect(new InetSocketAddress(address, port), TIMEOUT_MS);
            return socket.getInputStream().read();
        }
    }

    record OnlyKey(PrivateKey key, X509Certificate[] chain) implements X509KeyManager {
        public String[] getClientAliases(String type, Principal[] issuers) {
            return new String[] {"key"};
        }

        public String[] getServerAliases(String type, Principal[] issuers) {
            return new String[] {"key"};
        }

        public String chooseClientAlias(String[] types, Principal[] issuers, Socket socket) {
            return "key";
        }

        public String chooseServerAlias(String type, Principal[] issuers, Socket socket) {
            return "key";
        }

        public X509Certificate[] getCertificateChain(String alias) {
            return chain;
        }

        public PrivateKey getPrivateKey(String alias) {
            return key;
        }
    }
}
