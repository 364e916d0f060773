package httpproxy

import (
	"context"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/test/bufconn"
)

func TestProxyReportsOnlyItsOwnErrors(t *testing.T) {
	const greeting = http2.ClientPreface + emptySettings
	for _, tt := range []struct {
		name    string
		dialErr error
		sent    string
		want    int
	}{
		{"no descriptors", syscall.EMFILE, "", 3},
		{"no ports", syscall.EADDRINUSE, "", 3},
		{"a callee that is down", syscall.ECONNREFUSED, "", 0},
		{"an undecodable header", nil, greeting + "\x00\x00\x01\x01\x04\x00\x00\x00\x01\xfe", 3},
		{"too many SETTINGS", nil, greeting + strings.Repeat(emptySettings, 1024), 3},
		{"a caller that dies within a frame", nil, greeting + "\x00\x00", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			front := bufconn.Listen(1 << 16)
			reports := make(chan Activity, 3)
			p := Serve(front, Config{
				NameOf: func(netip.Addr) string { return "web" },
				Report: func(a Activity) { reports <- a },
				Dial: func(context.Context, netip.AddrPort, netip.AddrPort) (net.Conn, error) {
					if tt.dialErr != nil {
						return nil, tt.dialErr
					}
					conn, callee := net.Pipe()
					go io.Copy(io.Discard, callee)
					return conn, nil
				},
			})
			defer p.Close()

			for range 3 {
				caller, _ := front.Dial()
				_, _ = io.WriteString(caller, tt.sent)
				synctest.Wait()
				caller.Close()
			}
			atOnce := len(reports)
			time.Sleep(2 * reportInterval)

			total := 0
			for len(reports) > 0 {
				total += (<-reports).Errors
			}
			if total != tt.want || atOnce != min(tt.want, 1) {
				t.Errorf("%s: %d errors, %d of them at once; want %d", tt.name, total, atOnce, tt.want)
			}
		})
	}
}
