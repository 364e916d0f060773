package net

import (
	"testing"
	"time"

	"brownout/faults/internal/fault"
)

func TestResetEndsConnectionsWithAnRST(t *testing.T) {
	ending := func(endings ...connEnding) resetSamples {
		return resetSamples{Conns: []connSample{{Link: n1n2, Endings: endings}}, Survivors: proportion{0, 4}}
	}
	reset := connEnding{Reset: true}
	aborted := connEnding{Aborted: true}
	closed := connEnding{NearErr: "timeout", FarErr: "EOF"}
	bothEnds := func(s *resetSamples) {
		s.Conns = append(s.Conns, connSample{Link: n2n1, Endings: []connEnding{reset}})
	}
	survivor := func(s *resetSamples) { s.Survivors.K = 1 }

	checkRows(t, judgeReset, nil, []row[resetSamples]{
		{"no effect", ending(), no("n1>n2: the probe connection was not reset")},
		{"reset", ending(reset), yes("1 reset on 1 probe connection; 4 of the target's 4 connections were closed")},
		{"orderly close", ending(reset, closed), no("closed without a reset: timeout locally, EOF remotely")},
		{"aborted", ending(aborted), no("without a reset")},
		{"aborted by a reset of both ends", changed(ending(aborted), bothEnds), yes("2 resets")},
		{"closed despite a reset of both ends", changed(ending(closed), bothEnds), no("without a reset")},
		{"a survivor", changed(ending(reset), survivor), no("1 of the target's 4 connections survived")},
	})
}

func TestMostPeriodicResetsMustHappen(t *testing.T) {
	// Thirty resets are due on each link.
	resets := func(counts ...int) resetSamples {
		s := resetSamples{Interval: 100 * ms, Duration: 3 * time.Second, Survivors: proportion{0, 4}}
		for _, n := range counts {
			c := connSample{Link: n1n2}
			for i := range int64(n) {
				c.Endings = append(c.Endings, connEnding{At: time.UnixMilli(150 * i), Reset: true})
			}
			s.Conns = append(s.Conns, c)
		}
		return s
	}

	checkRows(t, judgeReset, fault.Dose{"every_ns": 100 * ms}, []row[resetSamples]{
		{"fewest", resets(20, 20), yes("").with(map[string]any{
			"resets": 40, "looked_ns": int64(3e9), "every_ns": int64(150e6), "n": 2, "tcp_conns": 4, "tcp_gone": 4,
		})},
		{"too few on one link", resets(19, 20), no("only 19 resets in 3s (requested every 100ms)")},
		{"only the first", resets(1), no("only 1 resets").with(map[string]any{"every_ns": int64(3e9)})},
	})
}

func TestResetIsHealedWhenConnectionsStayUp(t *testing.T) {
	checkHealRows(t, judgeResetHeal, []row[[]connSample]{
		{"echoes", []connSample{{Echoed: 1}, {Echoed: 9}}, yes("10 bytes echoed").with(map[string]any{"n": 10})},
		{"no echo", []connSample{{Echoed: 9}, {Link: n2n1}}, no("n2>n1: the probe connection does not stay up")},
		{"resets outlast the heal", []connSample{{Echoed: 9, Endings: []connEnding{{Reset: true}}}}, no("stay up")},
	})
}

func TestHalfOpenConnectionsStayOpenAndSilent(t *testing.T) {
	conn := func(c connSample) halfOpenSamples {
		return halfOpenSamples{
			Conns: []connSample{c}, Dials: proportion{9, 10},
			Duration: time.Second, Survivors: proportion{3, 4},
		}
	}
	dials := func(succeeded, tried int) halfOpenSamples {
		return changed(conn(connSample{}), func(s *halfOpenSamples) { s.Dials = proportion{succeeded, tried} })
	}

	checkRows(t, judgeHalfOpen, fault.Dose{"new": "pass"}, []row[halfOpenSamples]{
		{"no effect", conn(connSample{Delivered: 50, Echoed: 50}), no("0 of 1 probe connections are half-open")},
		{"most late bytes", conn(connSample{Delivered: 2, Echoed: 2}), yes("").with(map[string]any{
			"silent": 1, "n": 1, "connects": 9, "connects_n": 10,
			"tcp_conns": 4, "tcp_open": 3,
		})},
		{"too many delivered", conn(connSample{Delivered: 3}), no("still delivered 3 bytes")},
		{"too many echoed", conn(connSample{Echoed: 3}), no("still returned 3 bytes")},
		{"closed", conn(connSample{Endings: []connEnding{{NearErr: "EOF"}}}), no("was closed: EOF locally")},
		{"fewest new connections", dials(80, 100), yes("")},
		{"too few new connections", dials(79, 100), no("only 79 of 100 connection attempts")},
		{"stalled dialer", dials(0, 0), tooShort(2, "no connection attempt in 1s")},
	})
	checkRows(t, judgeHalfOpen, fault.Dose{"one_way": true}, []row[halfOpenSamples]{
		{"the other way still works", conn(connSample{Echoed: 3}), yes("")},
	})
	checkRows(t, judgeHalfOpen, fault.Dose{"new": "drop"}, []row[halfOpenSamples]{
		{"all new connections dropped", dials(0, 10), yes("")},
		{"one new connection", dials(1, 10), no(": 1 of 10 connection attempts succeeded")},
	})
}

func TestMostIdleConnectionsMustBeDropped(t *testing.T) {
	outcomes := func(dropped, survived int64) idleSamples {
		return idleSamples{Links: []idleLink{{n1n2, dropped, survived}}, SilenceTime: 2 * time.Second, TargetDrops: 7}
	}
	checkRows(t, judgeIdle, nil, []row[idleSamples]{
		{"no effect", outcomes(0, 3), no("n1>n2: 3 of 3 silent probe connections survived")},
		{"fewest", outcomes(6, 5), yes("").with(map[string]any{"silent": int64(6), "n": int64(11), "tcp_dropped": 7})},
		{"too few", outcomes(5, 5), no("5 of 10")},
		{"one probe", outcomes(1, 0), yes("dropped 7 of the target's connections and 1 of 1 silent probes")},
		{"no probe", outcomes(0, 0), tooShort(3, "no probe connection was silent for long enough")},
	})
}

func TestDroppedConnectionsAreHealedWhenTheyCarryData(t *testing.T) {
	rows := []row[echoSamples]{
		{"echoes", echoSamples{Conns: 2}, yes("carry data again").with(map[string]any{"n": 2})},
		{"the drop outlasts the heal", echoSamples{2, n1n2, "timeout"}, no("carries no data: timeout")},
	}
	t.Run("half-open", func(t *testing.T) { checkHealRows(t, judgeHalfOpenHeal, rows) })
	t.Run("idle", func(t *testing.T) { checkHealRows(t, judgeIdleHeal, rows) })
}
