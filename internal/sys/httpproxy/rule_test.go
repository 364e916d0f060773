package httpproxy

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"

	"brownout/internal/seed"
)

func TestMatchSelectsByCallerPortProtocolMethodAndPath(t *testing.T) {
	call := Call{Caller: "web", Port: 80, Protocol: HTTP, Method: "POST", Path: "/orders/7/pay", Query: "retry=1"}
	for _, tt := range []struct {
		name   string
		change func(*Match)
		want   bool
	}{
		{"no method or path", func(*Match) {}, true},
		{"another caller", func(m *Match) { m.Caller = "client" }, false},
		{"another port", func(m *Match) { m.Port = 81 }, false},
		{"another protocol", func(m *Match) { m.Protocol = GRPC }, false},
		{"the method", func(m *Match) { m.Method = "POST" }, true},
		{"another method", func(m *Match) { m.Method = "PUT" }, false},
		{"the path, without its query", func(m *Match) { m.Path = "/orders/7/pay" }, true},
		{"a prefix of the path", func(m *Match) { m.Path = "/orders" }, false},
		{"a star in the middle", func(m *Match) { m.Path = "/orders/*/pay" }, true},
		{"a star that spans segments", func(m *Match) { m.Path = "/orders/*" }, true},
		{"the query", func(m *Match) { m.Path = "*?retry=*" }, true},
		{"another query", func(m *Match) { m.Path = "*?page=*" }, false},
	} {
		m := Match{Caller: "web", Port: 80, Protocol: HTTP}
		tt.change(&m)
		if got := m.Covers(call); got != tt.want {
			t.Errorf("%s: Covers = %t, want %t", tt.name, got, tt.want)
		}
	}
}

func FuzzGlobAgreesWithRegexp(f *testing.F) {
	for _, c := range [][2]string{{"a*a", "a"}, {"*", ""}, {"a*b*b", "abb"}, {"a*b*b", "ab"}, {"**a", "ba"}, {"", "a"}} {
		f.Add(c[0], c[1])
	}
	f.Fuzz(func(t *testing.T, pattern, text string) {
		re, err := regexp.Compile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$")
		if err != nil || strings.ContainsRune(pattern+text, '\uFFFD') || strings.Contains(pattern, `\`) {
			return
		}
		if got, want := MatchGlob(pattern, text), re.MatchString(text); got != want {
			t.Errorf("MatchGlob(%q, %q) = %t, want %t", pattern, text, got, want)
		}
	})
}

func TestSamplerHitsTheExactPercentageOfEachBlockWithoutAPattern(t *testing.T) {
	for _, percent := range []float64{1, 12.5, 50, 100} {
		s := sampler{rng: seed.Stream(1, "test")}
		total, twiceInARow, last := 0, 0, false
		for range 100 {
			hits := 0
			for range SampleBlock {
				hit := s.next(percent)
				if hit {
					hits++
				}
				if hit && last {
					twiceInARow++
				}
				last = hit
			}
			if float64(hits) <= percent-1 || float64(hits) >= percent+1 {
				t.Fatalf("%v%%: %d hits in a block", percent, hits)
			}
			total += hits
		}
		if mean := float64(total) / 100; mean < percent-0.2 || mean > percent+0.2 {
			t.Errorf("%v%%: %v hits in the mean block", percent, mean)
		}
		if percent > 1 && twiceInARow == 0 {
			t.Errorf("%v%%: no hit follows a hit, so every retry would succeed", percent)
		}
	}
}

func TestSniffAsksForMoreOnlyWithinARequestLine(t *testing.T) {
	for start, want := range map[string]beginning{
		"GET / HTTP/1.1\r\nHost: a": startsHTTP1,
		"M-SEARCH * HTTP/1.0\n":     startsHTTP1,
		"PRI * HTTP/2.0\r\n\r\nSM":  startsHTTP2,
		"\x16\x03\x01":              startsTLS,
		"PO":                        needsMoreBytes,
		"POST /a HTTP/1":            needsMoreBytes,
		"PRI * HTTP/2":              needsMoreBytes,
		"GET key\r\n":               startsOther, // an inline Redis command
		"*1\r\n$4\r\nPING\r\n":      startsOther,
		"ruok":                      startsOther, // ZooKeeper's command has no line end
		"AMQP\x00\x00\x09\x01":      startsOther,
		"\x00\x00\x00\x08\x04\xd2/": startsOther,
	} {
		if got := sniff([]byte(start)); got != want {
			t.Errorf("sniff(%q) = %d, want %d", start, got, want)
		}
	}
}

func TestRecordedCallsHaveAStarForEachID(t *testing.T) {
	log := callLog{}
	add := func(protocol Protocol, path string) { log.add(Call{Protocol: protocol, Path: path, Query: "secret=1"}) }
	for i := range 20 {
		add(HTTP, fmt.Sprintf("/v1/orders/%d/pay", i))
		add(HTTP, fmt.Sprintf("/users/%c/cart", 'a'+i))
		add(GRPC, fmt.Sprintf("/v3pb.KV/Method%d", i%2))
	}
	add(HTTP, "/token/"+strings.Repeat("a", 25))
	add(HTTP, "/health")
	got := map[string]int{}
	for c, n := range Summarize(log) {
		got[c.Path+c.Query] = n
	}
	want := map[string]int{
		"/v1/orders/*/pay": 20, "/users/*/cart": 20, "/v3pb.KV/Method0": 10, "/v3pb.KV/Method1": 10,
		"/token/*": 1, "/health": 1,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
