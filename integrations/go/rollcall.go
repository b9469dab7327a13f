// Package rollcall authenticates requests that carry a shared token, and reports to the Rollcall agent which callers
// use which version of the token.
//
// A shared token is a secret that many hosts send to authenticate, and its successive values are numbered versions. The
// agent is the Rollcall daemon on this host. It writes the accepted versions to tokens.json in a directory that its
// configuration calls a token file. The usage reports tell Rollcall which callers still send an old version.
//
// Copy this file into your service, as rollcall/rollcall.go. It needs Go 1.19 and no other modules.
//
//	tokens, err := rollcall.Open("/etc/api/token")
//	…
//	http.ListenAndServe(":8080", tokens.Middleware(handler))
//
// The agent replaces the tokens during a rotation, and this package picks up the change within a second, without a
// reload. A stream, which is a response or WebSocket that stays open, is reported as a use every second. It is closed
// when the version that its caller sent is no longer accepted.
package rollcall

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	refusal     = `{"error":"node token invalid"}`
	readEvery   = 200 * time.Millisecond
	reportEvery = time.Second
	// The maximum number of entries that the agent accepts in one usage report.
	usesPerReport = 500
	// The limit on unreported entries, which bounds memory while the agent is down. Beyond it, requests from new
	// callers are counted by version only, without their address and user agent.
	maxWaitingUses = 10000
	userAgentBytes = 128
	// The length of the longest token that the hub (the Rollcall server) accepts. Accepted tokens are padded to it.
	tokenBytes = 4096
)

// Rollcall checks requests against the tokens of one token file, and reports their use. It is safe for concurrent use
// by multiple goroutines.
type Rollcall struct {
	path string

	mutex   sync.Mutex // guards the fields below
	tokens  *tokens
	readAt  time.Time
	canRead bool
	// The requests that are not yet reported, by version and caller.
	uses        map[use]tally
	isReporting bool
	// The open streams. Every request in progress is registered here, so this is a slice, which is faster to update
	// than a map.
	streams    []*stream
	isSweeping bool
}

// Caller describes the sender of a request.
type Caller struct {
	// The remote IP address of the connection, without the port.
	Address string
	// The X-Forwarded-For header. It is used only if the connection comes from a trusted proxy.
	ForwardedFor string
	UserAgent    string
}

// tokens is the parsed content of tokens.json.
type tokens struct {
	text     []byte
	toSend   string
	accepted []acceptedToken
	// Maps the SHA-256 digest of each disabled token to its version. A request with such a token is rejected, but is
	// still reported to the agent.
	disabled map[[sha256.Size]byte]int
	header   string
	// If set, the token is the Basic password of this user.
	basicUser *string
	// If set, the token is in this query parameter, and not in a header.
	queryParameter string
	// The path of the agent's Unix socket, which receives the usage reports. Without it, nothing is reported.
	socket         string
	trustedProxies []netip.Prefix
}

type acceptedToken struct {
	version int
	length  int
	padded  []byte
}

// tally is a count of requests, with the times of the first and the last request, measured from clockStart.
type tally struct {
	count       int
	first, last time.Duration
}

// Uses are timed on a monotonic clock, so that a delayed report does not change their order. clockID identifies this
// process's clock to the agent.
var (
	clockStart = time.Now()
	clockID    = fmt.Sprintf("%x-%x", os.Getpid(), clockStart.UnixNano())
)

// use identifies one entry of a usage report: a version of the token, and the caller that sent it.
type use struct {
	version   int
	source    netip.Addr
	userAgent string
}

// stream is an open request or connection that must be closed when its version is no longer accepted.
type stream struct {
	version int
	caller  Caller
	ender   interface{ end() }
	// Set for a hijacked connection. The stream then counts as open until this socket is closed.
	socket syscall.RawConn
	// The position of the stream in Rollcall.streams while it is open.
	index int
	// Whether the stream was already open at the previous sweep. Sweeps skip it until then, because it may be an
	// ordinary short request.
	isLasting bool
}

type endFunc func()

func (f endFunc) end() { f() }

var errEnded = errors.New("rollcall: the token of this request is no longer accepted")

// Open reads tokens.json in the given directory, which is the path of the token file in the agent's configuration. It
// returns an error if the file is missing or invalid.
func Open(directory string) (*Rollcall, error) {
	r := &Rollcall{path: filepath.Join(directory, "tokens.json"), canRead: true, uses: map[use]tally{}}
	if err := r.read(); err != nil {
		return nil, fmt.Errorf("rollcall: %w", err)
	}
	return r, nil
}

type versionKey struct{}

// Middleware returns a handler that passes requests with an accepted token to next, and answers all others with 401.
//
// If the token stops being accepted while a request is in progress, the request's context is canceled, reads from its
// body and writes to its response fail, and a hijacked connection is closed.
func (r *Rollcall) Middleware(next http.Handler) http.Handler {
	return http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		tokens := r.current()
		address, _, _ := net.SplitHostPort(request.RemoteAddr)
		caller := Caller{
			Address:      address,
			ForwardedFor: strings.Join(request.Header["X-Forwarded-For"], ","),
			UserAgent:    request.UserAgent(),
		}
		version, ok := r.check(tokens, tokens.credentialOf(request), caller)
		if !ok {
			if tokens.basicUser != nil {
				// Some clients send their Basic password only after they receive this challenge.
				response.Header().Set("WWW-Authenticate", `Basic realm="service"`)
			}
			response.Header().Set("Content-Type", "application/json")
			response.WriteHeader(http.StatusUnauthorized)
			io.WriteString(response, refusal)
			return
		}
		guarded := &guardedResponse{ResponseWriter: response, owner: r}
		guarded.context.Context, guarded.context.version = request.Context(), version
		guarded.stream = stream{version: version, caller: caller, ender: guarded}
		r.watch(&guarded.stream)
		defer r.forget(&guarded.stream)
		guarded.request = *request.WithContext(&guarded.context)
		request = &guarded.request
		if request.Body != nil && request.Body != http.NoBody {
			request.Body = guardedBody{request.Body, &guarded.isEnded}
		}
		next.ServeHTTP(guarded, request)
		if guarded.isEnded.Load() {
			// This makes the server abort the response, so that the client does not take a partial response as complete.
			panic(http.ErrAbortHandler)
		}
	})
}

// Version returns the version of the token that the caller sent, or 0 if the request did not pass through Middleware.
func Version(request *http.Request) int {
	version, _ := request.Context().Value(versionKey{}).(int)
	return version
}

// Check returns the version of the token in value and true if the token is accepted. Otherwise it returns 0 and false.
// It is for servers that cannot use Middleware. Pass the whole value of the header that carries the token, or the
// decoded value of the query parameter.
//
// Accepted and disabled tokens are reported to the agent as a use. Unknown tokens are not reported.
func (r *Rollcall) Check(value string, caller Caller) (version int, ok bool) {
	return r.check(r.current(), value, caller)
}

func (r *Rollcall) check(tokens *tokens, value string, caller Caller) (version int, ok bool) {
	token := tokens.tokenIn(value)
	var onStack [128]byte
	version, isAccepted := tokens.find(append(onStack[:0], token...))
	if token == "" || version == 0 {
		return 0, false
	}
	r.count(tokens.useOf(version, caller))
	if !isAccepted {
		return 0, false
	}
	return version, true
}

// credentialOf returns the value of the header or query parameter that carries the token. It never picks one of several
// values, because a proxy might have checked a different one: repeated headers are joined with commas, and a repeated
// parameter yields an empty string.
func (t *tokens) credentialOf(request *http.Request) string {
	if t.queryParameter == "" {
		return strings.Join(request.Header[t.header], ",")
	}
	if values := request.URL.Query()[t.queryParameter]; len(values) == 1 {
		return values[0]
	}
	return ""
}

// tokenIn extracts the token from the value of the header or query parameter. It returns an empty string if an
// Authorization header has the wrong scheme or the wrong Basic user.
func (t *tokens) tokenIn(value string) string {
	if t.queryParameter != "" {
		// Tokens contain no spaces, so each space is a + that the caller did not escape and URL decoding replaced.
		return strings.ReplaceAll(value, " ", "+")
	}
	if t.header != "Authorization" {
		return value
	}
	scheme, rest, _ := strings.Cut(value, " ")
	rest = strings.TrimLeft(rest, " ")
	if t.basicUser == nil && strings.EqualFold(scheme, "Bearer") {
		return rest
	}
	if t.basicUser != nil && strings.EqualFold(scheme, "Basic") {
		decoded, err := base64.StdEncoding.DecodeString(rest)
		if user, password, _ := strings.Cut(string(decoded), ":"); err == nil && user == *t.basicUser {
			return password
		}
	}
	return ""
}

func (t *tokens) useOf(version int, caller Caller) use {
	userAgent := caller.UserAgent
	if len(userAgent) > userAgentBytes {
		userAgent = userAgent[:userAgentBytes]
	}
	return use{version, source(caller, t.trustedProxies).WithZone(""), userAgent}
}

func (t *tokens) accepts(version int) bool {
	for _, accepted := range t.accepted {
		if accepted.version == version {
			return true
		}
	}
	return false
}

// find returns the version of a token and whether that version is accepted, as opposed to disabled. It returns 0 for an
// unknown token.
//
// Every byte that the caller sent is compared with every accepted token. The accepted tokens are padded to a fixed
// length, so the time taken reveals neither their length nor which one matched.
func (t *tokens) find(token []byte) (version int, isAccepted bool) {
	for _, accepted := range t.accepted {
		if len(token) > len(accepted.padded) {
			continue
		}
		same := subtle.ConstantTimeCompare(accepted.padded[:len(token)], token)
		same &= subtle.ConstantTimeEq(int32(accepted.length), int32(len(token)))
		version = subtle.ConstantTimeSelect(same, accepted.version, version)
	}
	if version == 0 {
		return t.disabled[sha256.Sum256(token)], false
	}
	return version, true
}

// TokenToSend returns the token to send in outgoing requests. Call it for each request, because a rotation changes the
// token. It returns an empty string if the agent has withdrawn the token from this host.
func (r *Rollcall) TokenToSend() string {
	return r.current().toSend
}

// current returns the current tokens, and rereads the file if the last read was at least 200 ms ago. If the file is
// unreadable or invalid, the previous tokens remain valid, and the error is logged once until a read succeeds.
func (r *Rollcall) current() *tokens {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if time.Since(r.readAt) >= readEvery {
		err := r.read()
		if err != nil && r.canRead {
			log.Printf("rollcall: the last tokens remain valid: %v", err)
		}
		r.canRead = err == nil
	}
	return r.tokens
}

func (r *Rollcall) read() error {
	r.readAt = time.Now()
	text, err := os.ReadFile(r.path)
	if err != nil || r.tokens != nil && bytes.Equal(text, r.tokens.text) {
		return err
	}
	parsed, err := parse(text)
	if err != nil {
		// The original error is dropped, because its message could contain part of a token.
		return fmt.Errorf("%s has no valid tokens", r.path)
	}
	r.tokens = parsed
	return nil
}

func parse(text []byte) (*tokens, error) {
	var file struct {
		Send   int
		Accept []struct {
			Version int
			Token   string
		}
		Disabled []struct {
			Version int
			Sha256  string
		}
		Withdrawn      bool // The agent has withdrawn the token from this host, so no token is accepted.
		Header         string
		BasicUser      *string
		QueryParameter string
		Socket         string
		TrustedProxies []string
	}
	if err := json.Unmarshal(text, &file); err != nil {
		return nil, err
	}
	parsed := &tokens{text: text, disabled: map[[sha256.Size]byte]int{}, header: "X-Node-Token", socket: file.Socket}
	parsed.basicUser, parsed.queryParameter = file.BasicUser, file.QueryParameter
	if file.Header != "" {
		parsed.header = http.CanonicalHeaderKey(file.Header)
	}
	for _, one := range file.Disabled {
		var digest [sha256.Size]byte
		if _, err := hex.Decode(digest[:], []byte(one.Sha256)); err != nil {
			return nil, err
		}
		parsed.disabled[digest] = one.Version
	}
	for _, one := range file.Accept {
		padded := []byte(one.Token)
		for len(padded) < tokenBytes {
			padded = append(padded, '~')
		}
		parsed.accepted = append(parsed.accepted, acceptedToken{one.Version, len(one.Token), padded})
		if one.Version == file.Send {
			parsed.toSend = one.Token
		}
	}
	if parsed.toSend == "" && !file.Withdrawn {
		return nil, fmt.Errorf("no token to send")
	}
	for _, text := range file.TrustedProxies {
		network, err := netip.ParsePrefix(text)
		if address, addressErr := netip.ParseAddr(text); addressErr == nil {
			network, err = address.Prefix(address.BitLen())
		}
		if err != nil {
			return nil, err
		}
		parsed.trustedProxies = append(parsed.trustedProxies, network)
	}
	return parsed, nil
}

// source returns the IP address of the caller. Each proxy appends its client's address to X-Forwarded-For, so the
// search starts at the connection's address and moves backward through that header. It stops at the first address that
// is not a trusted proxy, or before an entry that is not a valid address.
func source(caller Caller, trustedProxies []netip.Prefix) netip.Addr {
	address, err := netip.ParseAddr(caller.Address)
	if err != nil {
		return netip.MustParseAddr("127.0.0.1") // A connection through a Unix socket has no address.
	}
	address = address.Unmap()
	if caller.ForwardedFor == "" {
		return address
	}
	others := strings.Split(caller.ForwardedFor, ",")
	for index := len(others) - 1; index >= 0 && isWithin(address, trustedProxies); index-- {
		other, err := parseForwarded(strings.TrimSpace(others[index]))
		if err != nil {
			break
		}
		address = other.Unmap()
	}
	return address
}

// parseForwarded parses one entry of X-Forwarded-For. It also accepts the forms with a port that some proxies use:
// 192.0.2.7:40112 and [2001:db8::7]:40112.
func parseForwarded(entry string) (netip.Addr, error) {
	if withPort, err := netip.ParseAddrPort(entry); err == nil {
		return withPort.Addr(), nil
	}
	return netip.ParseAddr(strings.Trim(entry, "[]"))
}

func isWithin(address netip.Addr, networks []netip.Prefix) bool {
	for _, network := range networks {
		if network.Contains(address) {
			return true
		}
	}
	return false
}

// count records one request for the next report, and starts the reporting goroutine if it is not running.
func (r *Rollcall) count(one use) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	at := time.Since(clockStart)
	r.add(one, tally{count: 1, first: at, last: at})
	if !r.isReporting {
		r.isReporting = true
		go r.report()
	}
}

// add merges a tally into the unreported uses. The caller must hold the mutex.
func (r *Rollcall) add(one use, more tally) {
	if len(r.uses) >= maxWaitingUses && r.uses[one].count == 0 {
		one = use{version: one.version}
	}
	sum := r.uses[one]
	if sum.count == 0 || more.first < sum.first {
		sum.first = more.first
	}
	if more.last > sum.last {
		sum.last = more.last
	}
	sum.count += more.count
	r.uses[one] = sum
}

// report sends usage reports to the agent until no unreported uses remain. The first report is sent immediately, and
// later ones once a second, or without a pause after a full report. A report that fails is retried.
func (r *Rollcall) report() {
	for {
		uses, socket := r.takeUses()
		if len(uses) == 0 {
			return
		}
		isDone := socket == "" || post(socket, uses)
		if !isDone {
			r.mutex.Lock()
			for one, sum := range uses {
				r.add(one, sum)
			}
			r.mutex.Unlock()
		}
		if !isDone || len(uses) < usesPerReport {
			time.Sleep(reportEvery)
		}
	}
}

// takeUses removes and returns the entries for one report. If there are none, it marks reporting as stopped.
func (r *Rollcall) takeUses() (uses map[use]tally, socket string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	uses = map[use]tally{}
	for one, sum := range r.uses {
		if len(uses) == usesPerReport {
			break
		}
		uses[one] = sum
		delete(r.uses, one)
	}
	r.isReporting = len(uses) > 0
	return uses, r.tokens.socket
}

// post sends one usage report to the agent. It returns true if the agent accepted the report, or rejected it
// permanently with a 4xx status other than 429. It returns false if the uses must be sent again.
func post(socket string, uses map[use]tally) bool {
	list := []map[string]any{}
	for one, sum := range uses {
		address := "unknown"
		if one.source.IsValid() {
			address = one.source.String()
		}
		list = append(list, map[string]any{
			"version": one.version, "source": address, "userAgent": one.userAgent, "count": sum.count,
			"firstUs": sum.first.Microseconds(), "lastUs": sum.last.Microseconds(),
		})
	}
	now := time.Now()
	clock := map[string]any{"id": clockID, "unixMs": now.UnixMilli(), "nowUs": now.Sub(clockStart).Microseconds()}
	body, _ := json.Marshal(map[string]any{"uses": list, "clock": clock, "rereadMs": readEvery.Milliseconds()})
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	response, err := client.Post("http://agent/v1/usage", "application/json", bytes.NewReader(body))
	if err != nil {
		return false
	}
	response.Body.Close()
	status := response.StatusCode
	// A rejected report is dropped. The agent would reject it again, and all later reports would wait behind it.
	isRefused := status >= 400 && status < 500 && status != http.StatusTooManyRequests
	if isRefused {
		log.Printf("rollcall: the agent refused a report of usage with status %d", status)
	}
	return status < 300 || isRefused
}

// Watch tracks a long-lived stream, such as a gRPC stream, whose token Check has accepted. While the stream is open, it
// is reported as a use every second. When its version is no longer accepted, end is called in a new goroutine, and must
// close the stream. Call the returned function when the stream has finished.
func (r *Rollcall) Watch(version int, caller Caller, end func()) (done func()) {
	one := &stream{version: version, caller: caller, ender: endFunc(end)}
	r.watch(one)
	return func() { r.forget(one) }
}

func (r *Rollcall) watch(one *stream) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	one.index, r.streams = len(r.streams), append(r.streams, one)
	if !r.isSweeping {
		r.isSweeping = true
		go r.sweep()
	}
}

// forget stops tracking a stream. It does nothing if the stream is no longer tracked.
func (r *Rollcall) forget(one *stream) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	last := len(r.streams) - 1
	if one.index > last || r.streams[one.index] != one {
		return
	}
	moved := r.streams[last]
	moved.index, r.streams[one.index] = one.index, moved
	r.streams[last] = nil
	r.streams = r.streams[:last]
}

// sweep checks the open streams once a second, and returns when none is left. It counts each long-lived stream as a
// use, and closes the streams whose version is no longer accepted.
func (r *Rollcall) sweep() {
	for {
		time.Sleep(reportEvery)
		lasting, hasAny := r.lastingStreams()
		if !hasAny {
			return
		}
		tokens := r.current()
		for _, one := range lasting {
			if one.socket != nil && one.socket.Control(func(uintptr) {}) != nil {
				r.forget(one) // The application has closed the socket.
				continue
			}
			r.count(tokens.useOf(one.version, one.caller))
			if !tokens.accepts(one.version) {
				r.forget(one)
				go endSafely(one.ender.end)
			}
		}
	}
}

// endSafely calls end and logs any panic, so that the application's callback cannot crash the service.
func endSafely(end func()) {
	defer func() {
		if cause := recover(); cause != nil {
			log.Printf("rollcall: cannot end a stream: %v", cause)
		}
	}()
	end()
}

// lastingStreams returns the streams that were already open at the previous sweep, and whether any stream is open. It
// marks all open streams for the next sweep.
func (r *Rollcall) lastingStreams() (lasting []*stream, hasAny bool) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	for _, one := range r.streams {
		if one.isLasting {
			lasting = append(lasting, one)
		}
		one.isLasting = true
	}
	r.isSweeping = len(r.streams) > 0
	return lasting, r.isSweeping
}

// requestContext is a request's context that also carries the token's version and can be canceled. It calls
// context.WithCancel only on first use, because that call costs more than checking the token. The server cancels the
// parent context after the handler returns, which releases the derived context.
type requestContext struct {
	context.Context
	version    int
	once       sync.Once
	cancelable context.Context
	cancel     context.CancelFunc
}

func (c *requestContext) start() context.Context {
	c.once.Do(func() { c.cancelable, c.cancel = context.WithCancel(c.Context) })
	return c.cancelable
}

func (c *requestContext) Done() <-chan struct{} { return c.start().Done() }

func (c *requestContext) Err() error { return c.start().Err() }

func (c *requestContext) Value(key any) any {
	if key == (versionKey{}) {
		return c.version
	}
	return c.start().Value(key)
}

// guardedResponse is a ResponseWriter whose writes fail once the request's token is no longer accepted. It implements
// the optional interfaces of net/http's own writers, because handlers look for them with type assertions.
type guardedResponse struct {
	http.ResponseWriter
	owner   *Rollcall
	isEnded atomic.Bool
	// These fields are values and not pointers, so that a request needs only one allocation.
	stream  stream
	context requestContext
	request http.Request
}

func (g *guardedResponse) end() {
	g.isEnded.Store(true)
	g.context.start()
	g.context.cancel()
}

func (g *guardedResponse) Write(data []byte) (int, error) {
	if g.isEnded.Load() {
		return 0, errEnded
	}
	return g.ResponseWriter.Write(data)
}

func (g *guardedResponse) WriteString(text string) (int, error) {
	if g.isEnded.Load() {
		return 0, errEnded
	}
	return io.WriteString(g.ResponseWriter, text)
}

// ReadFrom copies through Write. It avoids sendfile, which could not be interrupted when the token is no longer
// accepted.
func (g *guardedResponse) ReadFrom(reader io.Reader) (int64, error) {
	return io.Copy(struct{ io.Writer }{g}, reader)
}

func (g *guardedResponse) Unwrap() http.ResponseWriter {
	return g.ResponseWriter
}

func (g *guardedResponse) Flush() {
	g.FlushError()
}

func (g *guardedResponse) FlushError() error {
	if flusher, ok := g.ResponseWriter.(interface{ FlushError() error }); ok {
		return flusher.FlushError()
	}
	if flusher, ok := responseAs[http.Flusher](g.ResponseWriter); ok {
		flusher.Flush()
		return nil
	}
	return http.ErrNotSupported
}

func (g *guardedResponse) CloseNotify() <-chan bool {
	if notifier, ok := responseAs[http.CloseNotifier](g.ResponseWriter); ok {
		return notifier.CloseNotify()
	}
	return nil
}

func (g *guardedResponse) Push(target string, options *http.PushOptions) error {
	if pusher, ok := responseAs[http.Pusher](g.ResponseWriter); ok {
		return pusher.Push(target, options)
	}
	return http.ErrNotSupported
}

// Hijack hands the connection to the handler. From then on the connection is tracked instead of the request, because a
// WebSocket can outlive its handler.
func (g *guardedResponse) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	hijacker, ok := responseAs[http.Hijacker](g.ResponseWriter)
	if !ok {
		return nil, nil, http.ErrNotSupported
	}
	connection, buffer, err := hijacker.Hijack()
	if err != nil {
		return nil, nil, err
	}
	one := &stream{version: g.stream.version, caller: g.stream.caller, socket: socketOf(connection)}
	one.ender = endFunc(func() {
		g.end()
		connection.Close()
	})
	g.owner.forget(&g.stream)
	g.owner.watch(one)
	if one.socket == nil {
		return &watchedConnection{connection, func() { g.owner.forget(one) }}, buffer, nil
	}
	return connection, buffer, nil
}

// responseAs returns the response as a T, and whether it implements T. It unwraps the writers of other middleware, as
// http.ResponseController does.
func responseAs[T any](response http.ResponseWriter) (T, bool) {
	found, ok := response.(T)
	if wrapper, canUnwrap := response.(interface{ Unwrap() http.ResponseWriter }); !ok && canUnwrap {
		return responseAs[T](wrapper.Unwrap())
	}
	return found, ok
}

// socketOf returns the socket underneath a connection, or nil if the connection's type does not expose it.
func socketOf(connection net.Conn) (socket syscall.RawConn) {
	if secured, ok := connection.(*tls.Conn); ok {
		connection = secured.NetConn()
	}
	if plain, ok := connection.(syscall.Conn); ok {
		socket, _ = plain.SyscallConn()
	}
	return socket
}

// watchedConnection calls done when it is closed. It wraps a hijacked connection whose socket is not accessible.
type watchedConnection struct {
	net.Conn
	done func()
}

func (w *watchedConnection) Close() error {
	w.done()
	return w.Conn.Close()
}

// guardedBody is a request body whose reads fail once the request's token is no longer accepted.
type guardedBody struct {
	io.ReadCloser
	isEnded *atomic.Bool
}

func (g guardedBody) Read(data []byte) (int, error) {
	count, err := g.ReadCloser.Read(data)
	// Check after the read, because the token can stop being accepted while the read is blocked.
	if g.isEnded.Load() {
		return 0, errEnded
	}
	return count, err
}
