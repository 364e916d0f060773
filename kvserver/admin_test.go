package kvserver

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestAdminEndpointsReportStateAndChangeLeader(t *testing.T) {
	k := startCluster(t, 3, configureStableLeader, nil)
	lead := k.waitForLeader()
	c := k.dial(lead)
	for i := range 20 {
		c.mustReply("OK", "SET", fmt.Sprint(i), "v")
	}
	c.mustReply(`"v"`, "GET", "7")

	t.Run("status names the leader on every node", func(t *testing.T) {
		for i := range k.nodes {
			eventually(t, "leader", func() bool {
				var st Status
				k.callAdmin(i, "GET", "/status", "", &st)
				return st.Leader == k.configs[lead].ID && st.LeaderClient == k.configs[lead].Client && st.Term > 0 &&
					st.UptimeNS > 0 && len(st.Peers) == 3
			})
		}
	})
	t.Run("state hashes agree", func(t *testing.T) {
		type hash struct {
			Applied uint64
			SHA256  string
		}
		var want hash
		k.callAdmin(lead, "GET", "/statehash", "", &want)
		for i := range k.nodes {
			eventually(t, "equal hash", func() bool {
				var got hash
				k.callAdmin(i, "GET", "/statehash", "", &got)
				return got == want && len(got.SHA256) == 64
			})
		}
	})
	t.Run("metrics count the commands and their latency", func(t *testing.T) {
		var m Metrics
		k.callAdmin(lead, "GET", "/metrics", "", &m)
		if m.EntryCommands < 20 || m.ReadsConfirmed < 1 || m.Store.Count < 20 || m.Commit.P50NS == 0 ||
			m.Runtime.HeapBytes == 0 || m.PeerRTT.Count == 0 {
			t.Errorf("metrics = %+v, want at least 20 commands, a read, and what they cost", m)
		}
	})
	t.Run("an Asker gets the same status as HTTP", func(t *testing.T) {
		a := NewAsker(k.configs[lead].Admin)
		defer a.Close()
		for range 3 { // all three iterations use the same connection
			var want Status
			k.callAdmin(lead, "GET", "/status", "", &want)
			got, err := a.Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if got.UptimeNS < want.UptimeNS {
				t.Errorf("uptime is %d, and was %d", got.UptimeNS, want.UptimeNS)
			}
			got.UptimeNS = want.UptimeNS
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("status (-HTTP +asker):\n%s", diff)
			}
			m, err := a.Metrics(t.Context())
			if err != nil || m.EntryCommands < 20 || m.Runtime.HeapBytes == 0 || m.Raft["state"] != "Leader" {
				t.Errorf("metrics = %+v, %v", m, err)
			}
		}
		canceled, end := context.WithCancel(t.Context())
		end()
		if _, err := a.Status(canceled); !errors.Is(err, context.Canceled) {
			t.Errorf("without time to answer: %v", err)
		}
		if _, err := a.Status(t.Context()); err != nil {
			t.Errorf("after that: %v", err)
		}
		var e struct{ Error string }
		if code := k.callAdmin(lead, "GET", "/ask", "", &e); code != 400 || e.Error == "" {
			t.Errorf("GET /ask without an upgrade = %d %q, want 400 and a reason", code, e.Error)
		}
	})
	t.Run("a GC pause has the requested length and shows in runtime metrics", func(t *testing.T) {
		before := runtimeMetrics().GCPauses
		var p struct {
			PauseNS int64 `json:"pause_ns"`
		}
		code := k.callAdmin(lead, "POST", "/fault/gcpause", `{"length_ns":50000000}`, &p)
		if code == 501 {
			t.Skip("needs Linux")
		}
		if d := time.Duration(p.PauseNS); code != 200 || d < 40*time.Millisecond {
			t.Errorf("gcpause = %d, %v; want 200 and about 50ms", code, d)
		}
		if raceEnabled {
			return // the race detector's calls are preemption points, so the pause does not stop the world
		}
		if after := runtimeMetrics().GCPauses; after.Count <= before.Count || after.MaxNS < int64(40*time.Millisecond) {
			t.Errorf("the runtime's GC pauses went from %+v to %+v, want one of about 50ms", before, after)
		}
	})
	t.Run("invalid requests get status 400 and a reason", func(t *testing.T) {
		for _, tt := range []struct {
			path, body string
			want       int
		}{
			{"/fault/gcpause", "{", 400},
			{"/fault/gcpause", `{"length_ns":-1}`, 400},
			{"/fault/gcpause", `{"length_ns":99000000000}`, 400},
			{"/transfer", `{"to":"n7"}`, 400},
		} {
			var e struct{ Error string }
			if code := k.callAdmin(lead, "POST", tt.path, tt.body, &e); code != tt.want || e.Error == "" {
				t.Errorf("POST %s %s = %d %q, want %d and a reason", tt.path, tt.body, code, e.Error, tt.want)
			}
		}
	})
	t.Run("a follower that is told to start an election becomes the leader", func(t *testing.T) {
		successor := (lead + 1) % 3
		var ok struct{ OK bool }
		if code := k.callAdmin(successor, "POST", "/kick", "", &ok); code != 200 {
			t.Errorf("POST /kick = %d", code)
		}
		eventually(t, "new leader", func() bool { return k.nodes[successor].srv.status().Readable })
	})
	t.Run("a leader can step down", func(t *testing.T) {
		now := k.waitForLeader()
		var ok struct{ OK bool }
		if code := k.callAdmin(now, "POST", "/stepdown", "", &ok); code != 200 {
			t.Errorf("POST /stepdown = %d", code)
		}
		eventually(t, "another leader", func() bool { return k.waitForLeader() != now })
	})
}

func TestFollowerRedirectsLeaseReadsAndServesLocalReads(t *testing.T) {
	for _, mode := range []string{"lease", "local"} {
		t.Run(mode, func(t *testing.T) {
			k := startCluster(t, 3, func(c *Config) {
				disableTimeouts(c)
				c.Log, c.Reads = "memory", mode
			}, nil)
			lead := k.waitForLeader()
			c := k.dial(lead)
			c.mustReply("OK", "SET", "k", "v")
			c.mustReply(`"v"`, "GET", "k")
			if got, want := c.pipeline([]string{"GET", "k"}, []string{"SET", "k", "w"},
				[]string{"GET", "k"}), `["\"v\"" "OK" "\"w\""]`; fmt.Sprintf("%q", got) != want {
				t.Errorf("pipeline = %q, want %s", got, want)
			}
			follower := k.dial((lead + 1) % 3)
			if mode == "lease" {
				follower.mustRedirect("k", k.configs[lead].Client)
				return
			}
			eventually(t, "local read on a follower", func() bool { return follower.do("GET", "k") == `"w"` })
		})
	}
}

func TestCodecAndGCSettingsChangeAtRuntime(t *testing.T) {
	k := startCluster(t, 1, func(c *Config) { c.Log = "memory"; c.CodecFields = 2 }, nil)
	var before Collector
	k.callAdmin(0, "GET", "/collector", "", &before)
	t.Cleanup(func() {
		k.callAdmin(0, "POST", "/collector", fmt.Sprintf(`{"gogc":%d,"memory_bytes":%d}`, before.GOGC, before.MemoryBytes),
			new(any))
	})
	post := func(path, body string, want int) {
		t.Helper()
		var e struct{ Error string }
		if code := k.callAdmin(0, "POST", path, body, &e); code != want {
			t.Fatalf("POST %s %s = %d %s, want %d", path, body, code, e.Error, want)
		}
	}
	post("/fault/codec", `{"codec":"xml","bloat_bytes":100}`, 200)
	post("/codec", `{"codec":"json"}`, 200)
	var c Config
	var m Metrics
	k.callAdmin(0, "GET", "/settings", "", &c)
	k.callAdmin(0, "GET", "/metrics", "", &m)
	if c.Codec != "json" || m.Codec.Name != "xml" || m.Codec.BloatBytes != 100 {
		t.Errorf("the node's codec is %s and %s in force, with %d bytes more; want json below a fault's xml with 100",
			c.Codec, m.Codec.Name, m.Codec.BloatBytes)
	}
	post("/fault/codec", `{}`, 200)
	if k.callAdmin(0, "GET", "/metrics", "", &m); m.Codec.Name != "json" || m.Codec.Fields != 2 {
		t.Errorf("after the fault: %+v, want json with the node's own two fields", m.Codec)
	}
	post("/codec", `{"codec":"yaml"}`, 400)
	post("/codec", `{}`, 400)

	// GC settings that are changed during a gcstorm fault must remain after the fault ends.
	post("/fault/gcstorm", `{"heap_bytes":1048576,"gogc":10}`, 200)
	post("/collector", `{"gogc":321,"memory_bytes":1073741824}`, 200)
	for _, when := range []string{"during a storm", "after it"} {
		var now Collector
		if k.callAdmin(0, "GET", "/collector", "", &now); now != (Collector{321, 1 << 30}) {
			t.Errorf("%s: %+v, want what was asked", when, now)
		}
		post("/fault/gcstorm", `{}`, 200)
	}
	post("/collector", `{}`, 400)
	post("/collector", `{"gogc":-5}`, 400)
}
