// Package rollcall checks the shared token of requests, and reports to the Rollcall agent on this host who uses which
// version of it.
//
// Copy this file into your service, as rollcall/rollcall.go. It needs Go 1.19 and no other modules.
//
//	tokens, err := rollcall.Open("/etc/api/token")
//	…
//	http.ListenAndServe(":8080", tokens.Middleware(handler))
//
// The agent replaces the tokens during a rotation. This package reads them again by itself, within a second. A response
// or WebSocket that stays open counts as a use every second, and is closed when its version is no longer accepted.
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
	// The largest report that the agent accepts.
	usesPerReport = 500
	// Bounds the memory for unreported callers while the agent is down. Further callers are counted without a name.
	maxWaitingUses = 10000
	userAgentBytes = 128
	// The longest token that the hub accepts.
	tokenBytes = 4096
)

// Rollcall has the tokens of one token file. Goroutines can share it.
type Rollcall struct {
	path string

	mutex   sync.Mutex // for the fields below
	tokens  *tokens
	readAt  time.Time
	canRead bool
	// Not yet reported: how often each caller used each version.
	uses        map[use]tally
	isReporting bool
	// Open streams. Every request is one, and a slice changes faster than a map.
	streams    []*stream
	isSweeping bool
}

// Caller describes the sender of a request.
type Caller struct {
	// Address of the connection, without the port.
	Address string
	// The header X-Forwarded-For. It counts only if the connection comes from a trusted proxy.
	ForwardedFor string
	UserAgent    string
}

type tokens struct {
	text     []byte
	toSend   string
	accepted []acceptedToken
	// Disabled versions by the SHA-256 of their token. Their callers are refused, and reported to the agent.
	disabled map[[sha256.Size]byte]int
	header   string
	// If set, the token is the Basic password of this user.
	basicUser *string
	// If set, the token is in this query parameter, and not in a header.
	queryParameter string
	// The agent's socket. Without it, nothing is reported.
	socket         string
	trustedProxies []netip.Prefix
}

type acceptedToken struct {
	version int
	length  int
	padded  []byte
}

// tally has the number of requests, and the times of the first and the last one since clockStart.
type tally struct {
	count       int
	first, last time.Duration
}

// Uses have times on a monotonic clock, so that a late report does not change their order.
var (
	clockStart = time.Now()
	clockID    = fmt.Sprintf("%x-%x", os.Getpid(), clockStart.UnixNano())
)

type use struct {
	version   int
	source    netip.Addr
	userAgent string
}

type stream struct {
	version int
	caller  Caller
	ender   interface{ end() }
	// Set if the stream lasts until this socket is closed.
	socket syscall.RawConn
	// Its place in Rollcall.streams while it is open.
	index int
	// Whether it was open at the previous sweep. Until then, it may be an ordinary request.
	isLasting bool
}

type endFunc func()

func (f endFunc) end() { f() }

var errEnded = errors.New("rollcall: the token of this request is no longer accepted")

// Open reads the tokens, and fails if the file is missing or invalid. The directory is the path of the token file in
// the agent's configuration.
func Open(directory string) (*Rollcall, error) {
	r := &Rollcall{path: filepath.Join(directory, "tokens.json"), canRead: true, uses: map[use]tally{}}
	if err := r.read(); err != nil {
		return nil, fmt.Errorf("rollcall: %w", err)
	}
	return r, nil
}

type versionKey struct{}

// Middleware answers 401 unless the request has an accepted token. When that token is no longer accepted, the context of
// the request is canceled, reads and writes fail, and a hijacked connection is closed.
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
				// Some clients send their password only after this challenge.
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
			// The server closes the stream, so that a partial response does not look complete.
			panic(http.ErrAbortHandler)
		}
	})
}

// Version returns the version of the token that the caller sent, or 0 if the request did not pass through Middleware.
func Version(request *http.Request) int {
	version, _ := request.Context().Value(versionKey{}).(int)
	return version
}

// Check returns the version of an accepted token. It is for servers that cannot use Middleware. The value is that of
// the header with the token, or the decoded value of the query parameter.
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

// credentialOf never picks one of two values, because a proxy might have checked the other.
func (t *tokens) credentialOf(request *http.Request) string {
	if t.queryParameter == "" {
		return strings.Join(request.Header[t.header], ",")
	}
	if values := request.URL.Query()[t.queryParameter]; len(values) == 1 {
		return values[0]
	}
	return ""
}

// tokenIn returns an empty string if the value has another scheme or user.
func (t *tokens) tokenIn(value string) string {
	if t.queryParameter != "" {
		// A token has no spaces, so each was a + that the caller did not escape.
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

// find returns the version of a token, or 0 for an unknown token. It compares every byte that the caller sent with every
// accepted token. Those are padded, so the duration reveals neither their length nor which one matched.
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

// TokenToSend returns the token for requests to others. Call it for each request, because a rotation changes the token.
// It returns an empty string if this host no longer has the token.
func (r *Rollcall) TokenToSend() string {
	return r.current().toSend
}

// current reads the file at most five times a second. If that fails, the last tokens remain valid.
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
		// The original error could contain a part of a token.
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
		Withdrawn      bool // This host no longer has the token, so no token is accepted.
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

// source returns the address of the caller. Every proxy appends the address of its client. So the caller is the last
// address that is not a trusted proxy.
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

// parseForwarded also accepts the forms with a port that some proxies use: 192.0.2.7:40112 and [2001:db8::7]:40112.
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

// report runs until everything is reported. The first use is sent at once, those that follow once a second.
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

// post returns whether the agent has answered. If not, the uses must be sent again.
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
	// The agent would refuse the same report again, and all later uses would wait behind it.
	isRefused := status >= 400 && status < 500 && status != http.StatusTooManyRequests
	if isRefused {
		log.Printf("rollcall: the agent refused a report of usage with status %d", status)
	}
	return status < 300 || isRefused
}

// Watch is for a stream that Check has accepted, as in gRPC. It reports the stream as a use, and calls end in a new
// goroutine when the version is no longer accepted. Call done when the stream has ended.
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

// forget does nothing if the stream is no longer watched.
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

// sweep runs until no stream is open.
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

// endSafely keeps a panic in the application's callback from ending the service.
func endSafely(end func()) {
	defer func() {
		if cause := recover(); cause != nil {
			log.Printf("rollcall: cannot end a stream: %v", cause)
		}
	}()
	end()
}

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

// requestContext calls context.WithCancel only on demand, because that costs more than the check of the token.
// The server cancels the parent after the handler returns, which releases it.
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

// guardedResponse has the optional methods of the server's own responses, which handlers find with type assertions.
type guardedResponse struct {
	http.ResponseWriter
	owner   *Rollcall
	isEnded atomic.Bool
	// These are not pointers, so that a request needs only one allocation.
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

// ReadFrom does not use sendfile, which could not be stopped.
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

// Hijack watches the connection instead of the request, because a WebSocket can outlive its handler.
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

// responseAs looks through the wrappers of other middleware, as http.ResponseController does.
func responseAs[T any](response http.ResponseWriter) (T, bool) {
	found, ok := response.(T)
	if wrapper, canUnwrap := response.(interface{ Unwrap() http.ResponseWriter }); !ok && canUnwrap {
		return responseAs[T](wrapper.Unwrap())
	}
	return found, ok
}

// socketOf returns nil if the listener hides its sockets.
func socketOf(connection net.Conn) (socket syscall.RawConn) {
	if secured, ok := connection.(*tls.Conn); ok {
		connection = secured.NetConn()
	}
	if plain, ok := connection.(syscall.Conn); ok {
		socket, _ = plain.SyscallConn()
	}
	return socket
}

type watchedConnection struct {
	net.Conn
	done func()
}

func (w *watchedConnection) Close() error {
	w.done()
	return w.Conn.Close()
}

type guardedBody struct {
	io.ReadCloser
	isEnded *atomic.Bool
}

func (g guardedBody) Read(data []byte) (int, error) {
	count, err := g.ReadCloser.Read(data)
	// Checked after the read, which can block until long after the end.
	if g.isEnded.Load() {
		return 0, errEnded
	}
	return count, err
}
