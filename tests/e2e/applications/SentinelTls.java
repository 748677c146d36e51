// Jedis finds the primary by the Sentinels in SENTINELS, and speaks TLS with all of them. It prints the
// process id of the member to which it writes, before and after a failover.
import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.HashSet;
import java.util.Set;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.JedisClientConfig;
import redis.clients.jedis.JedisSentinelPool;
import redis.clients.jedis.exceptions.JedisException;

public class SentinelTls {
  static JedisClientConfig withTls() throws Exception {
    KeyStore authorities = KeyStore.getInstance(KeyStore.getDefaultType());
    authorities.load(null);
    try (FileInputStream file = new FileInputStream(System.getenv("CERTIFICATE"))) {
      authorities.setCertificateEntry("set", CertificateFactory.getInstance("X.509").generateCertificate(file));
    }
    TrustManagerFactory trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    trust.init(authorities);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(null, trust.getTrustManagers(), null);
    return DefaultJedisClientConfig.builder().ssl(true).sslSocketFactory(context.getSocketFactory())
        .timeoutMillis(30000).build();
  }

  // The pool learns of the next primary from +switch-master.
  static Jedis connect(JedisSentinelPool pool) throws InterruptedException {
    while (true) {
      Jedis client = null;
      try {
        client = pool.getResource();
        client.ping();
        return client;
      } catch (JedisException gone) {
        if (client != null) client.close();
        Thread.sleep(20);
      }
    }
  }

  static void write(JedisSentinelPool pool, long count) throws InterruptedException {
    try (Jedis client = connect(pool)) {
      if (client.incr("count") != count) throw new AssertionError("a write is lost or doubled");
      System.out.println(client.info("server").replaceAll("(?s).*process_id:(\\d+).*", "$1"));
    }
  }

  public static void main(String[] arguments) throws Exception {
    Set<HostAndPort> sentinels = new HashSet<>();
    for (String port : System.getenv("SENTINELS").split(",")) {
      sentinels.add(new HostAndPort("127.0.0.1", Integer.parseInt(port)));
    }
    JedisSentinelPool pool = new JedisSentinelPool(System.getenv("MASTER_NAME"), sentinels, withTls(), withTls());
    write(pool, 1);
    System.out.println("halfway");
    System.in.read();
    write(pool, 2);
    System.exit(0);
  }
}
