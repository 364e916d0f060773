package inside

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"testing"
	"time"
)

// get requests a URL through a client, and returns the body of the response.
func get(ctx context.Context, client *http.Client, url string, timeout time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}

	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}

// serve starts a server, and returns its URL and a client that uses a transport.
func serve(t *testing.T, handler http.HandlerFunc) (string, *http.Client) {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL, &http.Client{Transport: newTransport(new(net.Dialer).DialContext)}
}

func TestTransportFollowsARedirectOnTheSameConnection(t *testing.T) {
	url, client := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/old" {
			http.Redirect(w, r, "/new", http.StatusFound)
			return
		}
		_, _ = io.WriteString(w, r.RemoteAddr)
	})

	first, err := get(t.Context(), client, url+"/new", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if second, err := get(t.Context(), client, url+"/old", time.Minute); second != first {
		t.Errorf("got %q and the error %v, want the first connection's address %q", second, err, first)
	}
}

func TestTransportRepeatsARequestOnlyAfterAReusedConnection(t *testing.T) {
	var requests atomic.Int32
	url, client := serve(t, func(http.ResponseWriter, *http.Request) {
		if number := requests.Add(1); number != 1 && number != 3 {
			panic(http.ErrAbortHandler)
		}
	})

	for i, wantError := range []bool{false, false, true} {
		if _, err := get(t.Context(), client, url, time.Minute); (err != nil) != wantError {
			t.Errorf("query %d: got the error %v", i+1, err)
		}
	}
	if got := requests.Load(); got != 5 {
		t.Errorf("the server got %d requests, want 5", got)
	}
}

func TestTransportGivesAHandshakeAllOfTheRequestsTime(t *testing.T) {
	var limit time.Time
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		limit, _ = ctx.Deadline()
		return nil, net.ErrClosed
	}

	earliest := time.Now().Add(time.Hour)
	_, err := get(t.Context(), &http.Client{Transport: newTransport(dial)}, "http://127.0.0.1:1", time.Hour)
	if !errors.Is(err, net.ErrClosed) || limit.Before(earliest) {
		t.Errorf("got the error %v and the limit %v, want a limit of at least %v", err, limit, earliest)
	}
}

func TestTransportReportsWhyItsContextEnded(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	url, client := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/cancel" {
			cancel()
		}
		<-r.Context().Done()
	})

	if _, err := get(ctx, client, url, 50*time.Millisecond); !os.IsTimeout(err) {
		t.Errorf("got %v, want a timeout", err)
	}
	if _, err := get(ctx, client, url+"/cancel", time.Minute); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
}
