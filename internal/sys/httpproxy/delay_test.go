package httpproxy

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestPipelinedRequestsAreDelayedFromTheirOwnArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests, gap = 16, 10 * time.Millisecond
		f, front := startInMemoryProxy(t)
		f.inject(HTTP, "/pay", Delay, Rule{Delay: time.Second})
		caller, _ := front.Dial()
		callee, _ := f.callee.Accept()

		began := time.Now()
		go func() {
			for range requests {
				_, _ = io.WriteString(caller, pay)
				time.Sleep(gap)
			}
		}()

		for i := range time.Duration(requests) {
			got := make([]byte, len(pay))
			_, err := io.ReadFull(callee, got)
			if delay := time.Since(began) - i*gap; string(got) != pay || delay != time.Second {
				t.Fatalf("request %d: %q (%v) after %v, want it unchanged after 1s", i, got, err, delay)
			}
		}
	})
}

// The bodies of the delayed requests exceed net/http's default flow-control window of a connection.
func TestDelayedHTTP2UploadsBlockNoOtherRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, front := startInMemoryProxy(t)
		f.inject(HTTP, "/pay", Delay, Rule{Delay: time.Second})
		go func() {
			conn, _ := f.callee.Accept()
			ServeConn(conn, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
			}))
		}()

		transport := &http.Transport{
			Protocols:   new(http.Protocols),
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return front.DialContext(ctx) },
		}
		transport.Protocols.SetUnencryptedHTTP2(true)
		conn, err := transport.NewClientConn(t.Context(), "http", f.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		upload := func(path string, want time.Duration) {
			began := time.Now()
			client := http.Client{Transport: conn}
			response, err := client.Post("http://"+f.addr+path, "", bytes.NewReader(make([]byte, 128<<10)))
			if err == nil {
				response.Body.Close()
			}
			if took := time.Since(began); err != nil || took != want {
				t.Errorf("%s took %v (%v), want %v", path, took, err, want)
			}
		}

		var delayed sync.WaitGroup
		for range 16 {
			delayed.Go(func() { upload("/pay", time.Second) })
		}
		synctest.Wait()
		upload("/other", 0)
		delayed.Wait()
	})
}
