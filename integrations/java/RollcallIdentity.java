// Mutual TLS with a certificate that the agent (the Rollcall daemon on this host) writes to a directory and renews.
//
// The agent's configuration calls that directory a token file. Only peers with an allowed SPIFFE ID can connect. You
// specify an ID by its path, such as /service/control-plane, and the peer must be in this host's trust domain.
//
// Copy this file into your service. It needs Java 17 and no libraries.
//
//   var identity = new RollcallIdentity(Path.of("/etc/api/tls"));
//   httpsServer.setHttpsConfigurator(identity.configurator(id -> id.matches("/host/[^/]+/caller")));
//   httpsServer.createContext("/", app).getFilters().add(RollcallIdentity.enforceExpiry());
//   var client = HttpClient.newBuilder().sslContext(identity.context("/host/web-7/listener"::equals)).build();
//
// Every new connection uses the current files, so neither a renewal nor a rotation of the CA requires a reload.
// Each handshake checks the agent's list of revoked certificates. Clients and `enforceExpiry` also check the list for
// each request.

package rollcall;

import com.sun.net.httpserver.Filter;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsExchange;
import com.sun.net.httpserver.HttpsParameters;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyManagementException;
import java.security.KeyStore;
import java.security.SecureRandom;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Predicate;
import javax.net.ssl.*;

/** Provides TLS contexts for clients and servers from the key store and trust store in one directory. */
public final class RollcallIdentity {
  private record Loaded(Object version, String trustDomain, KeyManager[] keys, X509TrustManager roots, Set<String> revoked) {}

  private static final char[] PASSWORD = "changeit".toCharArray();
  private static final String[] PROTOCOLS = {"TLSv1.3"};
  private static final Integer URI_NAME = 6;
  private static final String REVOKED = "rollcall: the peer's certificate is revoked";
  /** The key under which an SSLSession stores the RollcallIdentity that verified its peer. */
  private static final String VERIFIER = "rollcall.identity";

  private final Path path;
  private Loaded loaded;
  private boolean canRead = true;

  /**
   * Loads the key store and trust store from the directory, which is the path of a token file with an identity in the
   * agent's configuration. Throws if the files are missing or invalid.
   */
  public RollcallIdentity(Path directory) throws IOException, GeneralSecurityException {
    if (!Files.exists(directory)) throw new NoSuchFileException(directory.toString(), null, "no such file");
    path = directory;
    loaded = load(directory);
  }

  /**
   * Returns a TLS 1.3 context that accepts a peer only if {@code allowed} returns true for the path of its SPIFFE ID.
   *
   * <p>The context works only with clients and servers that use an SSLEngine, such as HttpClient. Its methods that
   * return socket factories throw UnsupportedOperationException. A server must also be configured to require a client
   * certificate, as {@link #configurator} does.
   */
  public SSLContext context(Predicate<String> allowed) {
    return new SSLContext(new Connections(allowed), null, "TLSv1.3") {};
  }

  /** Returns a configurator for the JDK's HttpsServer that requires a client certificate with an allowed ID. */
  public HttpsConfigurator configurator(Predicate<String> allowed) {
    return new HttpsConfigurator(context(allowed)) {
      @Override public void configure(HttpsParameters connection) {
        var parameters = new SSLParameters(null, PROTOCOLS);
        parameters.setNeedClientAuth(true);
        connection.setSSLParameters(parameters);
      }
    };
  }

  /**
   * Returns a filter that answers 403 if the client's certificate has expired or been revoked since the handshake. Add
   * it to every context of an HttpsServer.
   *
   * <p>In the last quarter of the certificate's lifetime, it sets Connection: close so that the client reconnects. A
   * healthy client has renewed its certificate by then.
   */
  public static Filter enforceExpiry() {
    return new Filter() {
      @Override public void doFilter(HttpExchange exchange, Chain chain) throws IOException {
        var session = ((HttpsExchange) exchange).getSSLSession();
        var leaf = (X509Certificate) session.getPeerCertificates()[0];
        long start = leaf.getNotBefore().getTime(), end = leaf.getNotAfter().getTime();
        long left = isRevoked(session, leaf) ? 0 : end - System.currentTimeMillis();
        if (left <= (end - start) / 4) exchange.getResponseHeaders().set("Connection", "close");
        if (left > 0) chain.doFilter(exchange);
        else try (exchange) { exchange.sendResponseHeaders(403, -1); }
      }

      @Override public String description() { return "Refuses expired and revoked client certificates"; }
    };
  }

  /**
   * Returns the path of the peer's verified SPIFFE ID, such as "/host/web-7/caller". The session must come from {@link
   * #context}. Throws SSLPeerUnverifiedException if the peer's certificate has expired or been revoked.
   */
  public static String peerOf(SSLSession session) throws SSLPeerUnverifiedException {
    try {
      var leaf = (X509Certificate) session.getPeerCertificates()[0];
      leaf.checkValidity();
      if (isRevoked(session, leaf)) throw new CertificateException(REVOKED);
      return URI.create(idOf(leaf)).getPath();
    } catch (CertificateException error) {
      throw new SSLPeerUnverifiedException(error.getMessage());
    }
  }

  private static boolean isRevoked(SSLSession session, X509Certificate leaf) {
    return session.getValue(VERIFIER) instanceof RollcallIdentity identity && identity.isRevoked(leaf);
  }

  private boolean isRevoked(X509Certificate leaf) {
    return current().revoked.contains(leaf.getSerialNumber().toString(16));
  }

  private static String idOf(X509Certificate leaf) throws CertificateException {
    var names = leaf.getSubjectAlternativeNames();
    List<List<?>> uris = names == null ? List.of() : names.stream().filter(name -> URI_NAME.equals(name.get(0))).toList();
    if (uris.size() != 1) throw new CertificateException("rollcall: the peer must have exactly one SPIFFE id");
    return (String) uris.get(0).get(1);
  }

  /**
   * Returns the loaded files, and reloads them first if the directory has changed. If the new files cannot be read, the
   * previous certificate stays in use, and the error is logged once until a read succeeds.
   */
  private synchronized Loaded current() {
    try {
      if (!versionOf(path).equals(loaded.version)) loaded = load(path);
      canRead = true;
    } catch (IOException | GeneralSecurityException error) {
      if (canRead) System.err.println("rollcall: the last certificate stays in use: " + error);
      canRead = false;
    }
    return loaded;
  }

  /**
   * Returns a value that changes when the files are updated. The agent updates the files by pointing a symbolic link at
   * a new directory, which changes the inode. In a container, the directory may instead be a mount whose files are
   * replaced, which changes its timestamp.
   */
  private static Object versionOf(Path path) throws IOException {
    return Files.readAttributes(path, "fileKey,lastModifiedTime");
  }

  /** Reads the files. The symbolic link is resolved first, so that all files come from the same update. */
  private static Loaded load(Path path) throws IOException, GeneralSecurityException {
    var version = versionOf(path);
    var directory = path.toRealPath();
    var list = directory.resolve("revoked"); // An older agent does not write this file.
    Set<String> revoked = Files.notExists(list) ? Set.of() : Set.copyOf(Files.readAllLines(list));
    var keys = KeyManagerFactory.getInstance("SunX509");
    keys.init(readStore(directory.resolve("keystore.p12")), PASSWORD);
    var roots = TrustManagerFactory.getInstance("PKIX");
    roots.init(readStore(directory.resolve("truststore.p12")));
    var trustDomain = URI.create(Files.readString(directory.resolve("spiffe-id")).strip()).getAuthority();
    return new Loaded(version, trustDomain, keys.getKeyManagers(), (X509TrustManager) roots.getTrustManagers()[0], revoked);
  }

  private static KeyStore readStore(Path file) throws IOException, GeneralSecurityException {
    var store = KeyStore.getInstance("PKCS12");
    store.load(new ByteArrayInputStream(Files.readAllBytes(file)), PASSWORD);
    return store;
  }

  /**
   * Creates a separate SSLContext for each connection. A shared context would resume TLS sessions, and a resumed
   * session skips the verification of the peer.
   */
  private final class Connections extends SSLContextSpi {
    private final Predicate<String> allowed;

    Connections(Predicate<String> allowed) { this.allowed = allowed; }

    private SSLContext fresh() {
      try {
        var files = current();
        var context = SSLContext.getInstance("TLSv1.3");
        context.init(files.keys, new TrustManager[] {new PeerCheck(files, allowed)}, null);
        return context;
      } catch (GeneralSecurityException error) {
        throw new IllegalStateException(error);
      }
    }

    @Override protected SSLEngine engineCreateSSLEngine(String host, int port) {
      var engine = fresh().createSSLEngine(host, port);
      engine.setEnabledProtocols(PROTOCOLS);
      return new CheckedEngine(engine);
    }

    @Override protected SSLParameters engineGetDefaultSSLParameters() { return new SSLParameters(null, PROTOCOLS); }
    @Override protected SSLParameters engineGetSupportedSSLParameters() { return fresh().getSupportedSSLParameters(); }
    @Override protected SSLEngine engineCreateSSLEngine() { return engineCreateSSLEngine(null, -1); }
    @Override protected SSLSessionContext engineGetClientSessionContext() { return fresh().getClientSessionContext(); }
    @Override protected SSLSessionContext engineGetServerSessionContext() { return fresh().getServerSessionContext(); }
    @Override protected SSLSocketFactory engineGetSocketFactory() { throw noSockets(); }
    @Override protected SSLServerSocketFactory engineGetServerSocketFactory() { throw noSockets(); }

    @Override protected void engineInit(KeyManager[] keys, TrustManager[] trust, SecureRandom random) throws KeyManagementException {
      throw new KeyManagementException("rollcall: the context is already initialized");
    }

    /**
     * Socket factories are not supported, because callers keep a factory, which would then continue to use its
     * certificate after the certificate has expired.
     */
    private static UnsupportedOperationException noSockets() {
      return new UnsupportedOperationException("rollcall: use a client or server that is based on SSLEngine");
    }
  }

  /**
   * An SSLEngine that prevents a client from writing to an open connection once the server's certificate is revoked.
   * The check is here because HttpClient has no hook that runs before each request.
   */
  private final class CheckedEngine extends SSLEngine {
    private final SSLEngine engine;

    CheckedEngine(SSLEngine engine) {
      super(engine.getPeerHost(), engine.getPeerPort());
      this.engine = engine;
    }

    @Override public SSLEngineResult wrap(ByteBuffer[] from, int at, int count, ByteBuffer to) throws SSLException {
      var isVerified = getUseClientMode() && getSession().getValue(VERIFIER) != null;
      var hasData = Arrays.stream(from, at, at + count).anyMatch(ByteBuffer::hasRemaining);
      if (isVerified && hasData && isRevoked((X509Certificate) getSession().getPeerCertificates()[0]))
        throw new SSLPeerUnverifiedException(REVOKED);
      return engine.wrap(from, at, count, to);
    }

    @Override public SSLEngineResult unwrap(ByteBuffer from, ByteBuffer[] to, int at, int count) throws SSLException { return engine.unwrap(from, to, at, count); }
    @Override public void beginHandshake() throws SSLException { engine.beginHandshake(); }
    @Override public void closeInbound() throws SSLException { engine.closeInbound(); }
    @Override public void closeOutbound() { engine.closeOutbound(); }
    @Override public SSLSession getSession() { return engine.getSession(); }
    @Override public SSLSession getHandshakeSession() { return engine.getHandshakeSession(); }
    @Override public SSLEngineResult.HandshakeStatus getHandshakeStatus() { return engine.getHandshakeStatus(); }
    @Override public Runnable getDelegatedTask() { return engine.getDelegatedTask(); }
    @Override public boolean isInboundDone() { return engine.isInboundDone(); }
    @Override public boolean isOutboundDone() { return engine.isOutboundDone(); }
    @Override public String getApplicationProtocol() { return engine.getApplicationProtocol(); }
    @Override public String getHandshakeApplicationProtocol() { return engine.getHandshakeApplicationProtocol(); }
    @Override public String[] getSupportedCipherSuites() { return engine.getSupportedCipherSuites(); }
    @Override public String[] getSupportedProtocols() { return engine.getSupportedProtocols(); }
    @Override public SSLParameters getSSLParameters() { return engine.getSSLParameters(); }
    @Override public void setSSLParameters(SSLParameters value) { engine.setSSLParameters(value); }
    @Override public String[] getEnabledCipherSuites() { return engine.getEnabledCipherSuites(); }
    @Override public void setEnabledCipherSuites(String[] value) { engine.setEnabledCipherSuites(value); }
    @Override public String[] getEnabledProtocols() { return engine.getEnabledProtocols(); }
    @Override public void setEnabledProtocols(String[] value) { engine.setEnabledProtocols(value); }
    @Override public boolean getUseClientMode() { return engine.getUseClientMode(); }
    @Override public void setUseClientMode(boolean value) { engine.setUseClientMode(value); }
    @Override public boolean getNeedClientAuth() { return engine.getNeedClientAuth(); }
    @Override public void setNeedClientAuth(boolean value) { engine.setNeedClientAuth(value); }
    @Override public boolean getWantClientAuth() { return engine.getWantClientAuth(); }
    @Override public void setWantClientAuth(boolean value) { engine.setWantClientAuth(value); }
    @Override public boolean getEnableSessionCreation() { return engine.getEnableSessionCreation(); }
    @Override public void setEnableSessionCreation(boolean value) { engine.setEnableSessionCreation(value); }
    @Override public BiFunction<SSLEngine, List<String>, String> getHandshakeApplicationProtocolSelector() { return engine.getHandshakeApplicationProtocolSelector(); }
    @Override public void setHandshakeApplicationProtocolSelector(BiFunction<SSLEngine, List<String>, String> value) { engine.setHandshakeApplicationProtocolSelector(value); }
  }

  /**
   * Verifies the peer during the handshake. The JDK verifies the chain, the validity dates and the key usage. This
   * class adds the revocation list, and checks the SPIFFE ID instead of a DNS name.
   */
  private final class PeerCheck extends X509ExtendedTrustManager {
    private final Loaded files;
    private final Predicate<String> allowed;

    PeerCheck(Loaded files, Predicate<String> allowed) {
      this.files = files;
      this.allowed = allowed;
    }

    @Override public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
      files.roots.checkClientTrusted(chain, type);
      checkPeer(chain[0]);
    }

    @Override public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
      files.roots.checkServerTrusted(chain, type);
      checkPeer(chain[0]);
    }

    private void checkPeer(X509Certificate leaf) throws CertificateException {
      if (isRevoked(leaf)) throw new CertificateException(REVOKED);
      var id = idOf(leaf);
      var prefix = "spiffe://" + files.trustDomain;
      if (!id.startsWith(prefix + "/") || !allowed.test(id.substring(prefix.length())))
        throw new CertificateException("rollcall: the peer's SPIFFE id is not allowed: " + id);
    }

    private void mark(SSLEngine engine) { engine.getHandshakeSession().putValue(VERIFIER, RollcallIdentity.this); }

    @Override public X509Certificate[] getAcceptedIssuers() { return files.roots.getAcceptedIssuers(); }
    @Override public void checkClientTrusted(X509Certificate[] chain, String type, Socket socket) throws CertificateException { checkClientTrusted(chain, type); }
    @Override public void checkClientTrusted(X509Certificate[] chain, String type, SSLEngine engine) throws CertificateException { checkClientTrusted(chain, type); mark(engine); }
    @Override public void checkServerTrusted(X509Certificate[] chain, String type, Socket socket) throws CertificateException { checkServerTrusted(chain, type); }
    @Override public void checkServerTrusted(X509Certificate[] chain, String type, SSLEngine engine) throws CertificateException { checkServerTrusted(chain, type); mark(engine); }
  }
}
