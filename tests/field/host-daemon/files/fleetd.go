// Fleetd is a host daemon that knows nothing of Rollcall. It supervises guests, which end when it does.
// It serves HTTPS, accepts a primary and a secondary token, and reads both again at SIGHUP.
// Without guests it is the control plane. Each side calls the other with its primary token.
package main

import (
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

const folder = "/etc/fleet/"

type tokens struct{ primary, secondary string }

var (
	loaded                     atomic.Pointer[tokens]
	primaryHits, secondaryHits atomic.Int64
	sentCalls, failedCalls     atomic.Int64
)

func main() {
	guestCount := flag.Int("guests", 0, "how many guests to run")
	flag.Parse()
	loadTokens()
	go reloadAtHangup()
	guests := startGuests(*guestCount)
	for _, peer := range flag.Args() {
		go keepCalling(peer)
	}
	http.HandleFunc("/guests", func(w http.ResponseWriter, r *http.Request) {
		if !isAuthorized(r.Header.Get("X-Node-Token")) {
			http.Error(w, "unauthorized", http.StatusUnauthorized)
			return
		}
		fmt.Fprintln(w, guests)
	})
	http.HandleFunc("/metrics", writeMetrics)
	log.Fatal(http.ListenAndServeTLS(":7070", folder+"tls.crt", folder+"tls.key", nil))
}

func read(name string) []byte {
	content, err := os.ReadFile(folder + name)
	if err != nil {
		log.Fatal(err)
	}
	return content
}

func loadTokens() {
	primary := strings.TrimSpace(string(read("node-token")))
	secondary := strings.TrimSpace(string(read("node-token.secondary")))
	loaded.Store(&tokens{primary, secondary})
}

func reloadAtHangup() {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	for range hangups {
		loadTokens()
		log.Print("reloaded the tokens")
	}
}

// startGuests returns the process ids of the new guests.
func startGuests(count int) []int {
	var ids []int
	for len(ids) < count {
		guest := exec.Command("/bin/sleep", "7200")
		if err := guest.Start(); err != nil {
			log.Fatal(err)
		}
		ids = append(ids, guest.Process.Pid)
	}
	return ids
}

func isAuthorized(given string) bool {
	matches := func(token string) bool {
		return token != "" && subtle.ConstantTimeCompare([]byte(given), []byte(token)) == 1
	}
	switch current := loaded.Load(); {
	case matches(current.primary):
		primaryHits.Add(1)
	case matches(current.secondary):
		secondaryHits.Add(1)
	default:
		return false
	}
	return true
}

func writeMetrics(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintln(w, "# TYPE node_token_hits_total counter")
	fmt.Fprintf(w, "node_token_hits_total{kind=\"primary\"} %d\n", primaryHits.Load())
	fmt.Fprintf(w, "node_token_hits_total{kind=\"secondary\"} %d\n", secondaryHits.Load())
	fmt.Fprintf(w, "calls_sent_total %d\ncalls_failed_total %d\n", sentCalls.Load(), failedCalls.Load())
}

// keepCalling calls a peer five times a second, without retries. It counts from the peer's first answer.
func keepCalling(peer string) {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(read("tls.crt"))
	client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	hasAnswered := false
	for range time.Tick(200 * time.Millisecond) {
		err := call(client, peer)
		if hasAnswered = hasAnswered || err == nil; !hasAnswered {
			continue
		}
		sentCalls.Add(1)
		if err != nil {
			failedCalls.Add(1)
			log.Printf("a call to %s failed: %v", peer, err)
		}
	}
}

func call(client *http.Client, peer string) error {
	request, err := http.NewRequest(http.MethodGet, "https://"+peer+":7070/guests", nil)
	if err != nil {
		return err
	}
	request.Header.Set("X-Node-Token", loaded.Load().primary)
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", response.StatusCode)
	}
	return nil
}
