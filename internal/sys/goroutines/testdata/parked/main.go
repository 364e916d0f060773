// Parked is a server whose handlers each wait in another way, forever. It sends itself one request for each handler,
// and exits when its input ends. It must compile with the oldest supported Go release.
package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"time"
)

type stock struct {
	mu    sync.RWMutex
	count int
}

// reserve is small enough to be inlined.
func (s *stock) reserve() {
	s.mu.Lock()
	s.count++
}

type connector struct{ driver.Connector }

func (connector) Connect(context.Context) (driver.Conn, error) { return struct{ driver.Conn }{}, nil }

var (
	locked stock
	db     = sql.OpenDB(connector{})
	silent net.Listener // accepts no connection
)

func lock(http.ResponseWriter, *http.Request)    { locked.reserve() }
func receive(http.ResponseWriter, *http.Request) { <-make(chan int) }
func sleep(http.ResponseWriter, *http.Request)   { time.Sleep(time.Hour) }
func query(http.ResponseWriter, *http.Request)   { db.Ping() }
func call(http.ResponseWriter, *http.Request)    { http.Get("http://" + silent.Addr().String()) }

func main() {
	locked.reserve()
	db.SetMaxOpenConns(1)
	db.Conn(context.Background())
	silent, _ = net.Listen("tcp", "127.0.0.1:0")
	for _, handler := range []http.HandlerFunc{lock, sleep, query, call} {
		go http.Get(httptest.NewServer(handler).URL)
	}
	http2 := httptest.NewUnstartedServer(http.HandlerFunc(receive))
	http2.EnableHTTP2 = true
	http2.StartTLS()
	go http2.Client().Get(http2.URL)
	io.Copy(io.Discard, os.Stdin)
}
