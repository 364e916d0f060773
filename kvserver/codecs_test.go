package kvserver

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/hashicorp/raft"
)

var updateGolden = flag.Bool("update", false, "write testdata anew")

// opCmpOptions makes cmp.Diff compare commands. A nil argument equals an empty one, but a nil session differs from an
// empty one.
var opCmpOptions = cmp.Options{cmpopts.EquateEmpty(), cmp.Comparer(func(a, b op) bool {
	return a.kind == b.kind && slices.EqualFunc(a.args, b.args, bytes.Equal) && a.seq == b.seq &&
		(a.session == nil) == (b.session == nil) && bytes.Equal(a.session, b.session)
})}

// encodeWithCodec returns ops encoded as one entry with the named codec.
func encodeWithCodec(tb testing.TB, codec string, ops []op, bloat, fields int) []byte {
	tb.Helper()
	c, err := newEntryEncoder(codec, bloat, fields)
	if err != nil {
		tb.Fatal(err)
	}
	b, err := c.encode(ops, 0)
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

// sampleOps returns commands of every kind, whose arguments contain every byte value.
func sampleOps() []op {
	all := make([]byte, 256)
	for i := range all {
		all[i] = byte(i)
	}
	return []op{
		makeOp(opSet, "k", "v"),
		{kind: opSetNX, args: [][]byte{all, {}}},
		makeOp(opSetXX, "<&>", "]]>\"'\r\n"),
		{kind: opAppend, args: [][]byte{{}, {0}}, session: []byte("s"), seq: math.MaxUint64},
		{kind: opCAS, args: [][]byte{[]byte("k"), all, nil}, session: []byte{}, seq: 0},
		makeOp(opDel, "a", "b", "c"), makeOp(opMSet, "a", "1", "b", "2"), makeOp(opSession, "s"),
		makeOp(opGet, "k"), makeOp(opMGet, "k", "l"), makeOp(opExists, "k"), makeOp(opStrlen,
			"é\xff"), makeOp(opDBSize),
	}
}

func TestEveryCodecDecodesWhatItEncodes(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	for _, name := range codecNames() {
		for _, tt := range []struct {
			what          string
			ops           []op
			bloat, fields int
		}{
			{"no command", nil, 0, 0},
			{"one command", []op{makeOp(opSet, "k", "v")}, 0, 0},
			{"all commands", sampleOps(), 0, 0},
			{"padding", sampleOps(), 4096, 0},
			{"fields", sampleOps(), 0, 20},
			{"padding and fields", sampleOps(), 1, 1},
			{"a large value", []op{{kind: opSet, args: [][]byte{[]byte("k"), bytes.Repeat([]byte{0xfe}, maxValueBytes)}}}, 0, 0},
		} {
			t.Run(name+"/"+tt.what, func(t *testing.T) {
				b := encodeWithCodec(t, name, tt.ops, tt.bloat, tt.fields)
				before := []op{makeOp(opGet, "x")}
				got, err := decodeEntry(b, before)
				if err != nil {
					t.Fatal(err)
				}
				if diff := cmp.Diff(append(before, tt.ops...), got, opCmpOptions); diff != "" {
					t.Errorf("round trip (-want +got):\n%s", diff)
				}
				if minBytes := len(tt.ops) * tt.bloat; len(b) < minBytes {
					t.Errorf("entry has %d bytes, its padding %d", len(b), minBytes)
				}
				if c, err := codecOf(b); err != nil || c.name != name {
					t.Errorf("codec by the first byte: %v, %v", c, err)
				}
			})
		}
	}
}

// TestLogEntriesFromEarlierVersionsStillDecode checks every codec against entries that earlier versions wrote. An
// encoding may change only in ways that those versions can read. If it does change, add to the golden file and keep the
// old entries.
func TestLogEntriesFromEarlierVersionsStillDecode(t *testing.T) {
	const path = "testdata/entries.golden"
	golden := []op{makeOp(opSet, "key1", "value1"), {kind: opAppend, args: [][]byte{[]byte("k"), {0, 255}}, session: []byte("s"), seq: 7}, makeOp(opDel, "a", "b")}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	lines := strings.Split(strings.TrimSpace(string(content)), "\n")
	for _, line := range lines {
		parts := strings.SplitN(line, " ", 3) // the codec, the number of extra fields, and the entry
		entry, err := strconv.Unquote(parts[2])
		if err != nil {
			t.Fatal(err)
		}
		got, err := decodeEntry([]byte(entry), nil)
		if diff := cmp.Diff(golden, got, opCmpOptions); err != nil || diff != "" {
			t.Errorf("%s, %s fields: %v (-want +got):\n%s", parts[0], parts[1], err, diff)
		}
	}

	for _, name := range codecNames() {
		if name == "gob" { // Its type ids depend on the order of first use.
			continue
		}
		for _, fields := range []int{0, 2} {
			line := fmt.Sprintf("%s %d %+q", name, fields, encodeWithCodec(t, name, golden, 3*fields, fields))
			if !slices.Contains(lines, line) {
				t.Errorf("this encoding is new; if earlier versions can read it, add it to %s:\n%s", path, line)
			}
		}
	}
}

func TestDecodeEntryRejectsMalformedLogEntries(t *testing.T) {
	for _, tt := range []struct {
		name, entry, want string
	}{
		{"an empty entry", "", "truncated"},
		{"an unknown codec", "\xc8rest", "codec 200 is unknown: this version knows 1 (binary) to 7 (avro)"},
		{"codec 0", "\x00", "codec 0 is unknown"},
		{"truncated JSON", "\x03{\"commands\":[", "json: unexpected end"},
		{"an unknown command", `` + "\x03" + `{"commands":[{"command":"flushall","args":[]}]}`, `command "flushall" with 0 arguments is unknown`},
		{"wrong number of arguments", `` + "\x03" + `{"commands":[{"command":"set","args":["aw=="]}]}`, `command "set" with 1 arguments is unknown`},
		{"an empty command name", "\x04<entry><command></command></entry>", `command "" with 0 arguments`},
		{"two XML documents", "\x04<entry></entry><entry></entry>", "trailing bytes"},
		{"a command kind out of range", "\x02\x0a\x03\x08\x90\x02", "command kind 272"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := decodeEntry([]byte(tt.entry), nil); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error %v, want %q in it", err, tt.want)
			}
		})
	}
}

// TestDecodingCorruptLogEntriesUsesBoundedMemory truncates and corrupts entries of every codec at many offsets.
// Decoding must not panic, and must stay within a memory limit that does not depend on the lengths that an entry
// claims.
func TestDecodingCorruptLogEntriesUsesBoundedMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	const maxAlloc = 192 << 20 // bytes allocated by one decode; gob allocates in steps of 10 MiB
	for _, name := range codecNames() {
		t.Run(name, func(t *testing.T) {
			b := encodeWithCodec(t, name, sampleOps()[:6], 10, 2)
			var peak uint64
			var before, after runtime.MemStats
			try := func(b []byte) {
				runtime.ReadMemStats(&before)
				decodeEntry(b, nil) // only panics and memory use matter, not the result
				runtime.ReadMemStats(&after)
				peak = max(peak, after.TotalAlloc-before.TotalAlloc)
			}
			for i := 0; i < len(b); i += 1 + len(b)/100 {
				try(b[:i])
				for _, v := range []byte{0x00, 0x7f, 0x80, 0xff, b[i] ^ 1} {
					bad := bytes.Clone(b)
					bad[i] = v
					try(bad)
				}
				bad := append(bytes.Clone(b[:i]), 0xff, 0xff, 0xff, 0xff, 0x07, 0xff, 0xff, 0xff, 0xff, 0x01)
				try(append(bad, b[i:]...))
			}
			if peak > maxAlloc {
				t.Errorf("decoding %d bytes took %d bytes of memory, more than %d", len(b), peak, maxAlloc)
			}
			t.Logf("at most %d KiB for %d bytes", peak>>10, len(b))
		})
	}
}

// TestNodesWithDifferentCodecsInteroperate runs nodes with different codecs, makes each the leader in turn, restarts
// all of them with other codecs, and checks that every node has every write.
func TestNodesWithDifferentCodecsInteroperate(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts nodes and transfers leadership")
	}
	t.Parallel()
	next := 0
	k := startCluster(t, 3, func(c *Config) {
		disableTimeouts(c)
		c.Codec, c.CodecBloat, c.CodecFields = codecs[next].name, 10*next, next
		next++
	}, nil)
	wrote := 0
	write := func(leader int) {
		c := k.dial(leader)
		for range 20 {
			c.mustReply("OK", "SET", fmt.Sprint("k", wrote), fmt.Sprint("v", wrote))
			wrote++
		}
	}
	check := func() {
		t.Helper()
		for i := range k.nodes {
			c := k.dial(i)
			c.mustReply("OK", "READONLY")
			last := wrote - 1
			eventually(t, "node that caught up",
				func() bool { return c.do("GET", fmt.Sprint("k", last)) == fmt.Sprintf("%q", fmt.Sprint("v", last)) })
			for n := range wrote {
				c.mustReply(strconv.Quote(fmt.Sprint("v", n)), "GET", fmt.Sprint("k", n))
			}
		}
	}
	for i := range k.nodes {
		if i > 0 {
			k.mustPost(i-1, "/transfer", fmt.Sprintf(`{"to":%q}`, k.configs[i].ID))
		}
		eventually(t, k.configs[i].ID+" that leads", func() bool { return k.nodes[i].srv.status().Readable })
		write(i)

		var m Metrics
		k.callAdmin(i, "GET", "/metrics", "", &m)
		if m.Codec.Name != k.configs[i].Codec || m.Codec.Encode.Commands < 20 ||
			m.Codec.Decode.Commands < m.Codec.Encode.Commands || m.Codec.Decode.Bytes == 0 {
			t.Errorf("%s's account: %+v", k.configs[i].ID, m.Codec)
		}
	}
	check()
	for i := range k.nodes {
		k.stop(i)
		k.configs[i].Codec, k.configs[i].CodecBloat = codecs[3+i].name, 0
	}
	for i := range k.nodes {
		k.start(i, nil)
	}
	write(k.electAfterRestart(len(k.nodes) - 1))
	check()
}

func TestPaddingAddedToCommandsCountsTowardTheBatchSizeLimit(t *testing.T) {
	t.Parallel()
	k := startCluster(t, 1, func(c *Config) {
		c.Codec, c.CodecBloat, c.MaxBatchBytes = "json", 64<<10, 256<<10
	}, nil)
	c := k.dial(0)
	var all [][]string
	for i := range 64 {
		all = append(all, []string{"SET", fmt.Sprint("k", i), "v"})
	}
	c.pipeline(all...)
	var m Metrics
	k.callAdmin(0, "GET", "/metrics", "", &m)
	if m.EntryCommands != 64 || m.Entries < 16 {
		t.Errorf("%d commands of 64 KiB in %d entries of 256 KiB", m.EntryCommands, m.Entries)
	}
}

// TestEncodingLogEntrySetsPprofLabels checks the pprof labels of a goroutine while it encodes. CPU profiles use the
// same labels.
func TestEncodingLogEntrySetsPprofLabels(t *testing.T) {
	var seen strings.Builder
	spy := &codec{name: "look", encode: func(b []byte, _ []op, _ *commandExtras) ([]byte, error) {
		return b, pprof.Lookup("goroutine").WriteTo(&seen, 1)
	}}
	s := &codecState{}
	if _, err := s.encode(&entryEncoder{codec: spy, extras: &commandExtras{}, labels: newProfileLabels("encode", spy.name)}, nil, 0); err != nil {
		t.Fatal(err)
	}
	const labels = `{"codec":"look", "stage":"encode"}`
	if !strings.Contains(seen.String(), labels) {
		t.Errorf("no goroutine has the labels %s:\n%s", labels, seen.String())
	}
	seen.Reset()
	if err := pprof.Lookup("goroutine").WriteTo(&seen, 1); err != nil || strings.Contains(seen.String(), labels) {
		t.Errorf("%v; the labels are still there", err)
	}
}

// BenchmarkCodec measures the cost of an entry in each codec, with 256-byte values and 1 or 64 commands per entry.
func BenchmarkCodec(b *testing.B) {
	for _, n := range []int{1, 64} {
		ops := make([]op, n)
		for i := range ops {
			ops[i] = op{kind: opSet, args: [][]byte{[]byte(benchKey(int64(i))), bytes.Repeat([]byte{'v'}, benchValueBytes)}}
		}
		for _, name := range codecNames() {
			c, err := newEntryEncoder(name, 0, 0)
			if err != nil {
				b.Fatal(err)
			}
			entry := encodeWithCodec(b, name, ops, 0, 0)
			size := 8 + n*c.sizeEstimate(&ops[n-1])
			s := &codecState{}
			b.Run(fmt.Sprintf("%s/batch=%d/encode", name, n), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					s.encode(c, ops, size)
				}
				reportPerCommand(b, n, len(entry))
			})
			b.Run(fmt.Sprintf("%s/batch=%d/decode", name, n), func(b *testing.B) {
				b.ReportAllocs()
				var to []op
				for b.Loop() {
					to, _ = s.decode(entry, to[:0])
				}
				reportPerCommand(b, n, len(entry))
			})
		}
	}
}

func reportPerCommand(b *testing.B, n, bytes int) {
	b.ReportMetric(float64(bytes)/float64(n), "bytes/command")
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/command")
}

func addEntryFuzzSeeds(f *testing.F) {
	for _, name := range codecNames() {
		f.Add(encodeWithCodec(f, name, nil, 0, 0))
		f.Add(encodeWithCodec(f, name, sampleOps(), 0, 0))
		f.Add(encodeWithCodec(f, name, sampleOps()[:2], 3, 2))
	}
}

// FuzzEntry decodes arbitrary bytes as an entry. An entry that decodes must be safe to apply, and must survive a round
// trip through every codec.
func FuzzEntry(f *testing.F) {
	addEntryFuzzSeeds(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		ops, err := decodeEntry(b, nil)
		if err != nil {
			return
		}
		for _, name := range codecNames() {
			again, err := decodeEntry(encodeWithCodec(t, name, ops, 0, 0), nil)
			if err != nil {
				t.Fatalf("what was decoded does not decode again as %s: %v", name, err)
			}
			if diff := cmp.Diff(ops, again, opCmpOptions); diff != "" {
				t.Fatalf("round trip through %s (-first +second):\n%s", name, diff)
			}
		}
		newFSM(Config{}).ApplyBatch([]*raft.Log{{Index: 1, Data: b}})
	})
}

// TestCodecFaultChangesLogEncodingOnEveryNode switches the leader's codec and back, and checks the new entries in every
// node's log files.
func TestCodecFaultChangesLogEncodingOnEveryNode(t *testing.T) {
	k := startCluster(t, 3, func(c *Config) {
		disableTimeouts(c)
		c.CodecFields = 1
	}, nil)
	lead := k.waitForLeader()
	c := k.dial(lead)
	tails := make([]*LogTail, len(k.configs))
	for i, conf := range k.configs {
		tails[i] = TailLog(conf.Dir)
	}
	for i, tt := range []struct {
		request, codec string
		bloat, fields  int
	}{{`{"codec":"xml","bloat_bytes":1000}`, "xml", 1000, 1}, {`{"fields":3}`, "binary", 0, 4}, {`{}`, "binary", 0, 1}} {
		var out any
		if status := k.callAdmin(lead, "POST", "/fault/codec", tt.request, &out); status != 200 {
			t.Fatalf("%s: %d %v", tt.request, status, out)
		}
		var last []byte
		for n := range 10 {
			c.mustReply("OK", "SET", fmt.Sprint("k", i), fmt.Sprint("v", n))
		}
		for n, tail := range tails {
			eventually(t, "the last write in "+k.configs[n].ID+"'s log", func() bool {
				err := tail.Next(func(entry []byte) { last = bytes.Clone(entry) })
				if err != nil {
					t.Fatal(err)
				}
				ops, err := decodeEntry(last, nil)
				return err == nil && len(ops) == 1 && string(ops[0].args[1]) == "v9" &&
					string(ops[0].args[0]) == fmt.Sprint("k", i)
			})
			e, err := ReadEntry(last)
			if err != nil {
				t.Fatal(err)
			}
			if want, err := e.As(tt.codec, tt.bloat, tt.fields); err != nil || e.Codec != tt.codec || e.Bytes != want {
				t.Errorf("%s in %s's log: %s of %d bytes, want %s of %d (%v)", tt.request, k.configs[n].ID, e.Codec,
					e.Bytes, tt.codec, want, err)
			}
		}
	}
	for _, bad := range []string{`{"codec":"yaml"}`, `{"bloat_bytes":-1}`, `{"fields":1000}`, `[]`} {
		var out map[string]string
		if status := k.callAdmin(lead, "POST", "/fault/codec", bad, &out); status != 400 {
			t.Errorf("%s: %d %v, want 400", bad, status, out)
		}
	}
}

// TestFollowingAGrowingRaftLogReturnsEveryEntryExactlyOnce follows a log that grows over several WAL segments.
func TestFollowingAGrowingRaftLogReturnsEveryEntryExactlyOnce(t *testing.T) {
	t.Parallel()
	k := startCluster(t, 1, func(c *Config) { c.SegmentBytes = 1 << 20 }, nil)
	c := k.dial(0)
	tail := TailLog(k.configs[0].Dir)
	value := strings.Repeat("v", 100<<10)
	seen := map[string]int{}
	for i := range 40 {
		c.mustReply("OK", "SET", fmt.Sprint("k", i), value)
		err := tail.Next(func(entry []byte) {
			ops, err := decodeEntry(entry, nil)
			if err != nil {
				t.Fatal(err)
			}
			seen[string(ops[0].args[0])]++
		})
		if err != nil || seen[fmt.Sprint("k", i)] != 1 || len(seen) != i+1 {
			t.Fatalf("after write %d: %v, %d keys were seen", i, err, len(seen))
		}
	}
	if len(tail.offsets) < 4 {
		t.Errorf("%d segments: the test has not tried hard", len(tail.offsets))
	}
	if err := TailLog(t.TempDir()).Next(nil); !errors.Is(err, ErrNoLog) {
		t.Errorf("an empty directory: %v", err)
	}
}
