package livecluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"brownout/internal/escape/secret"
	"brownout/internal/escape/textfile"
	"brownout/internal/quantity"
)

const (
	maxRequestBytes = 256 << 10
	maxHeaderBytes  = 16 << 10
	headerTimeout   = 10 * time.Second

	controlVerbs   = "info, add, wait, list, remove and action"
	exampleRequest = `{"verb": "add", "fault": {"for": "5s", "net.delay": {"from": "leader", "add": "20ms"}}, ` +
		`"wait": true, "timeout": "30s"}`
)

// A controlHandler carries requests and replies over HTTP.
type controlHandler struct {
	path string
	do   requestHandler
	// onRefusal receives the error of each request that may have asked for a fault or action, but started none. It may
	// be nil.
	onRefusal func(error)

	inProgress sync.RWMutex // read-locked during each request
}

// serveHTTP serves requests at a new secret URL until stop is called, which waits for the requests in progress.
func serveHTTP(ctx context.Context, l net.Listener, do requestHandler, onRefusal func(error)) (url string, stop func()) {
	token := rand.Text()
	var secrets secret.Set
	secrets.Add(ControlVariable, token)
	secrets.Register()

	ctx, cancel := context.WithCancel(ctx)
	handler := &controlHandler{path: "/" + token, do: do, onRefusal: onRefusal}
	server := &http.Server{
		Handler: handler, ReadHeaderTimeout: headerTimeout, MaxHeaderBytes: maxHeaderBytes,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	go func() { _ = server.Serve(l) }() // it ends with an error when the server is closed

	return "http://" + l.Addr().String() + handler.path, sync.OnceFunc(func() {
		cancel()
		server.Close()
		handler.inProgress.Lock()
	})
}

func (h *controlHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if subtle.ConstantTimeCompare([]byte(r.URL.Path), []byte(h.path)) != 1 {
		writeReply(w, http.StatusForbidden, reply{Error: "wrong URL: POST to $" + ControlVariable + ", and append nothing"})
		return
	}
	if r.Method != http.MethodPost {
		w.Header().Set("Allow", http.MethodPost)
		writeReply(w, http.StatusMethodNotAllowed, reply{Error: `POST a request, such as {"verb": "info"}`})
		return
	}
	if !h.inProgress.TryRLock() {
		return // the server has closed the connection
	}
	defer h.inProgress.RUnlock()

	var rep reply
	req, err := readRequest(r.Body)
	if err == nil {
		rep, err = h.do(r.Context(), req)
	}

	mayAskForStep := !slices.Contains([]string{"info", "list", "wait", "remove"}, req.Verb)
	isRefusal := err != nil && rep.ID == "" && mayAskForStep
	if isRefusal && h.onRefusal != nil {
		h.onRefusal(err)
	}
	writeReply(w, statusOf(err), rep.withError(err))
}

var errTooLarge = fmt.Errorf("the request is larger than %s", quantity.Size(maxRequestBytes))

func readRequest(body io.Reader) (req request, err error) {
	data, err := io.ReadAll(io.LimitReader(body, maxRequestBytes+1))
	if err != nil {
		return req, fmt.Errorf("read the request: %w", err)
	}
	if len(data) > maxRequestBytes {
		return req, errTooLarge
	}

	data = textfile.Decode(data)
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(&req)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		err = fmt.Errorf("%s cannot be a JSON %s", cmp.Or(wrong.Field, "it"), wrong.Value)
	}
	if err != nil {
		return req, fmt.Errorf("read the request: %w; write it like %s", err, exampleRequest)
	}
	if len(bytes.TrimSpace(data[decoder.InputOffset():])) > 0 {
		return req, errors.New("text follows the request; send one JSON object at a time")
	}
	return req, nil
}

func statusOf(err error) int {
	_, isUnverified := errors.AsType[UnverifiedError](err)
	switch {
	case err == nil:
		return http.StatusOK
	case isUnverified:
		return http.StatusConflict
	case errors.Is(err, errTooLarge):
		return http.StatusRequestEntityTooLarge
	case errors.Is(err, errors.ErrUnsupported):
		return http.StatusNotImplemented
	}
	return http.StatusBadRequest
}

func writeReply(w http.ResponseWriter, status int, rep reply) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)

	rep.Error = secret.Mask(rep.Error)
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(rep) // fails only if the caller has disconnected
}

// post sends a request to a control URL.
func post(ctx context.Context, controlURL string, req request) (rep reply, err error) {
	body, err := json.Marshal(req)
	if err != nil {
		return rep, err
	}
	var resp *http.Response
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, controlURL, bytes.NewReader(body))
	if err == nil {
		resp, err = http.DefaultClient.Do(r)
	}
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err // the URL is a secret
	}
	if err != nil {
		return rep, fmt.Errorf("reach the cluster at $%s: %w; if it has stopped, unset that variable", ControlVariable, err)
	}
	defer resp.Body.Close()

	if err := json.NewDecoder(resp.Body).Decode(&rep); err != nil {
		return rep, fmt.Errorf("read the reply from $%s: %w", ControlVariable, err)
	}
	return rep, rep.err()
}
