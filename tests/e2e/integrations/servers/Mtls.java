// Uses integrations/java/RollcallIdentity.java. GET / answers "ok", and GET /peer the caller's id.
// GET /PORT calls the daemon of web-7 on that port.
import com.sun.net.httpserver.HttpsExchange;
import com.sun.net.httpserver.HttpsServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Path;
import java.util.concurrent.Executors;
import rollcall.RollcallIdentity;

public class Mtls {
  public static void main(String[] args) throws Exception {
    var identity = new RollcallIdentity(Path.of(args[0]));
    var client = HttpClient.newBuilder().sslContext(identity.context("/host/web-7/listener"::equals)).build();
    var server = HttpsServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    server.setHttpsConfigurator(identity.configurator(id -> id.matches("/service/control-plane|/host/[^/]+/caller")));
    server.setExecutor(Executors.newCachedThreadPool());
    server.createContext("/", exchange -> {
      var path = exchange.getRequestURI().getPath().substring(1);
      var answer = switch (path) {
        case "" -> "ok";
        case "peer" -> RollcallIdentity.peerOf(((HttpsExchange) exchange).getSSLSession());
        default -> call(client, path);
      };
      exchange.sendResponseHeaders(200, answer.length());
      try (var body = exchange.getResponseBody()) {
        body.write(answer.getBytes());
      }
    }).getFilters().add(RollcallIdentity.enforceExpiry());
    server.start();
    System.out.println(server.getAddress().getPort());
  }

  private static String call(HttpClient client, String port) {
    try {
      return client.send(HttpRequest.newBuilder(URI.create("https://127.0.0.1:" + port)).build(), BodyHandlers.ofString()).body();
    } catch (IOException | InterruptedException error) {
      return "server refused";
    }
  }
}
