// Mutual TLS with a certificate that the agent (the Rollcall daemon on this host) writes to a directory and renews.
//
// The agent's configuration calls that directory a token file. Only peers with an allowed SPIFFE ID can connect. You
// specify an ID by its path, such as /service/control-plane, and the peer must be in this host's trust domain.
//
// Copy this file into your service, as rollcall/identity.go. It needs Go 1.19 and no other files or modules.
//
//	identity, err := rollcall.OpenIdentity("/etc/daemon/tls")
//	…
//	server := http.Server{
//		Addr:        ":8443",
//		TLSConfig:   identity.ServerConfig("/service/control-plane"),
//		Handler:     rollcall.EnforceExpiry(app),
//		IdleTimeout: 5 * time.Minute,
//	}
//	transport := &http.Transport{TLSClientConfig: identity.ClientConfig("/host/web-7/listener")}
//	client := http.Client{Transport: identity.CheckServers(transport)}
//
// Every new connection uses the current files, so neither a renewal nor a rotation of the CA requires a reload.
// Each handshake checks the agent's list of revoked certificates. EnforceExpiry and CheckServers also check the list
// for each request.

package rollcall

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// Identity provides TLS configurations from the certificate, key and trust bundle in one directory. It is safe for
// concurrent use by multiple goroutines.
type Identity struct {
	path string

	mutex   sync.Mutex // guards the fields below
	files   *identityFiles
	canRead bool
}

type identityFiles struct {
	directory   os.FileInfo
	trustDomain string
	certificate tls.Certificate
	roots       *x509.CertPool
	revoked     map[string]bool
}

// servers contains every Identity that has been used for a server, by directory. EnforceExpiry checks the revocation
// lists of all of them, because a request does not reveal which Identity accepted it. This is safe because serial
// numbers are random, so the list of one fleet never matches a certificate of another.
var servers sync.Map

func isRevokedClient(leaf *x509.Certificate) (isRevoked bool) {
	servers.Range(func(_, identity any) bool {
		isRevoked = identity.(*Identity).IsRevoked(leaf)
		return !isRevoked
	})
	return isRevoked
}

// IsRevoked reports whether the certificate is on the agent's current list of revoked certificates. Use it to decide
// whether to close a stream that is already open.
func (i *Identity) IsRevoked(leaf *x509.Certificate) bool {
	return i.current().revoked[leaf.SerialNumber.Text(16)]
}

// OpenIdentity loads the certificate, key and trust bundle from the given directory, which is the path of a token file
// with an identity in the agent's configuration. It returns an error if the files are missing or invalid.
func OpenIdentity(directory string) (*Identity, error) {
	i := &Identity{path: directory, canRead: true}
	if err := i.read(); err != nil {
		return nil, fmt.Errorf("rollcall: %w", err)
	}
	return i, nil
}

// ServerConfig returns a TLS 1.3 server configuration that accepts only clients with one of the allowed IDs. Each ID is
// the path of a SPIFFE ID in this host's trust domain.
func (i *Identity) ServerConfig(allowed ...string) *tls.Config {
	return i.ServerConfigFunc(oneOf(allowed))
}

// ServerConfigFunc is like ServerConfig, but accepts a client of this host's trust domain if isAllowed returns true for
// the path of its SPIFFE ID.
//
// To accept every host, pass regexp.MustCompile(`^/host/[^/]+/caller$`).MatchString.
// A handler finds the client's ID in request.TLS.PeerCertificates[0].URIs[0].Path.
func (i *Identity) ServerConfigFunc(isAllowed func(id string) bool) *tls.Config {
	servers.Store(i.path, i)
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true,
		// VerifyConnection verifies the chain, because ClientCAs is fixed and the trust bundle can change.
		ClientAuth:       tls.RequireAnyClientCert,
		VerifyConnection: i.verifier(x509.ExtKeyUsageClientAuth, isAllowed),
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return &i.current().certificate, nil
		},
	}
}

// EnforceExpiry returns a handler that answers 403 if the client sent no certificate, or if its certificate has expired
// or been revoked since the handshake. It passes all other requests to next.
//
// In the last quarter of the certificate's lifetime, it sets Connection: close so that the client reconnects. A healthy
// client has renewed its certificate by then.
func EnforceExpiry(next http.Handler) http.Handler {
	return http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		if request.TLS == nil || len(request.TLS.PeerCertificates) == 0 {
			http.Error(response, "rollcall: the client sent no certificate", http.StatusForbidden)
			return
		}
		leaf := request.TLS.PeerCertificates[0]
		if isRevokedClient(leaf) {
			response.Header().Set("Connection", "close")
			http.Error(response, "rollcall: the client certificate is revoked", http.StatusForbidden)
			return
		}
		left := time.Until(leaf.NotAfter)
		if left <= leaf.NotAfter.Sub(leaf.NotBefore)/4 {
			response.Header().Set("Connection", "close") // With HTTP/2, net/http sends GOAWAY instead.
		}
		if left <= 0 {
			http.Error(response, "rollcall: the client certificate has expired; reconnect", http.StatusForbidden)
			return
		}
		next.ServeHTTP(response, request)
	})
}

// ClientConfig returns a TLS 1.3 client configuration that accepts only servers with one of the allowed IDs.
func (i *Identity) ClientConfig(allowed ...string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		// The default verification requires a DNS name. VerifyConnection verifies the chain and the SPIFFE ID instead.
		InsecureSkipVerify: true,
		VerifyConnection:   i.verifier(x509.ExtKeyUsageServerAuth, oneOf(allowed)),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &i.current().certificate, nil
		},
	}
}

// CheckServers returns a transport that checks the server's certificate before each request. If the certificate is
// revoked, it closes the connection before the request is sent. This covers keep-alive connections, which do not repeat
// the handshake.
func (i *Identity) CheckServers(next http.RoundTripper) http.RoundTripper {
	return checkedTransport{i, next}
}

type checkedTransport struct {
	identity *Identity
	next     http.RoundTripper
}

func (t checkedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	trace := &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		if connection, ok := got.Conn.(*tls.Conn); ok && t.identity.IsRevoked(connection.ConnectionState().PeerCertificates[0]) {
			connection.Close()
		}
	}}
	return t.next.RoundTrip(request.WithContext(httptrace.WithClientTrace(request.Context(), trace)))
}

func oneOf(allowed []string) func(string) bool {
	return func(id string) bool {
		for _, path := range allowed {
			if id == path {
				return true
			}
		}
		return false
	}
}

// verifier returns a VerifyConnection callback. The callback requires that the peer's certificate chains to the current
// trust bundle, is not revoked, and contains exactly one URI, which is an allowed ID in this host's trust domain.
func (i *Identity) verifier(usage x509.ExtKeyUsage, isAllowed func(string) bool) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		if len(state.PeerCertificates) == 0 {
			return fmt.Errorf("rollcall: the peer sent no certificate")
		}
		files, leaf, intermediates := i.current(), state.PeerCertificates[0], x509.NewCertPool()
		for _, certificate := range state.PeerCertificates[1:] {
			intermediates.AddCert(certificate)
		}
		options := x509.VerifyOptions{Roots: files.roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage}}
		if _, err := leaf.Verify(options); err != nil {
			return fmt.Errorf("rollcall: %w", err)
		}
		if files.revoked[leaf.SerialNumber.Text(16)] {
			return fmt.Errorf("rollcall: the peer's certificate is revoked")
		}
		if len(leaf.URIs) == 1 {
			id := leaf.URIs[0]
			if id.String() == "spiffe://"+files.trustDomain+id.Path && isAllowed(id.Path) {
				return nil
			}
		}
		return fmt.Errorf("rollcall: the peer's SPIFFE id is not allowed: %v", leaf.URIs)
	}
}

// current returns the loaded files, and reloads them first if the directory has changed. If the new files cannot be
// read, the previous certificate stays in use, and the error is logged once until a read succeeds.
func (i *Identity) current() *identityFiles {
	i.mutex.Lock()
	defer i.mutex.Unlock()
	err := i.read()
	if err != nil && i.canRead {
		log.Printf("rollcall: the last certificate stays in use: %v", err)
	}
	i.canRead = err == nil
	return i.files
}

// read loads the files, unless the directory is unchanged since the last read.
// The symbolic link is resolved first, so that all files come from the same update.
func (i *Identity) read() error {
	// The agent updates the files by pointing a symbolic link at a new directory, which changes the inode. In a
	// container, the directory may instead be a mount whose files are replaced, which changes its timestamp.
	found, err := os.Stat(i.path)
	if err != nil || i.files != nil && os.SameFile(found, i.files.directory) && found.ModTime().Equal(i.files.directory.ModTime()) {
		return err
	}
	directory, err := filepath.EvalSymlinks(i.path)
	if err != nil {
		return err
	}
	// An older agent does not write the list of revoked certificates.
	serials, err := os.ReadFile(filepath.Join(directory, "revoked"))
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	revoked := map[string]bool{}
	for _, serial := range strings.Fields(string(serials)) {
		revoked[serial] = true
	}
	content := map[string][]byte{}
	for _, name := range []string{"cert.pem", "key.pem", "bundle.pem", "spiffe-id"} {
		if content[name], err = os.ReadFile(filepath.Join(directory, name)); err != nil {
			return err
		}
	}
	certificate, err := tls.X509KeyPair(content["cert.pem"], content["key.pem"])
	if err != nil {
		return err
	}
	id, err := url.Parse(string(content["spiffe-id"]))
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(content["bundle.pem"]) {
		return fmt.Errorf("%s/bundle.pem has no certificates", directory)
	}
	i.files = &identityFiles{found, id.Host, certificate, roots, revoked}
	return nil
}
