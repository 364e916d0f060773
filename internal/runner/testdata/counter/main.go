// Counter is an HTTP server for tests of instrumented nodes. Its argument selects a defect: race, race-at-exit or
// no-handler.
package main

import (
	"bufio"
	"net"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

var (
	mu    sync.Mutex
	count int
)

func main() {
	stop := make(chan os.Signal, 1)
	if os.Args[1] != "no-handler" {
		signal.Notify(stop, syscall.SIGTERM)
	}
	countTwice(os.Args[1] != "race")
	go listen()

	<-stop
	countTwice(os.Args[1] != "race-at-exit")
	os.Exit(3)
}

func countTwice(locks bool) {
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			if locks {
				mu.Lock()
				defer mu.Unlock()
			}
			count++
		})
	}
	wg.Wait()
}

func listen() {
	l, err := net.Listen("tcp", ":7000")
	for err == nil {
		var c net.Conn
		if c, err = l.Accept(); err == nil {
			go serve(c)
		}
	}
	panic(err)
}

func serve(c net.Conn) {
	defer c.Close()
	for lines := bufio.NewScanner(c); lines.Scan(); {
		if lines.Text() == "" {
			c.Write([]byte("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"))
		}
	}
}
