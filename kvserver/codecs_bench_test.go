package kvserver

import (
	"net"
	"strings"
	"testing"
	"time"

	"brownout/kvserver/kvload"
)

// These constants set the number and length of the time slices in which each codec is measured.
const (
	timeSlicesPerCodec = 4 // time slices per codec
	codecWarmup        = 100 * time.Millisecond
	codecTimeSlice     = 400 * time.Millisecond
)

// BenchmarkPutCodecs compares the throughput and latency of the codecs in alternating time slices of one run: 100
// clients, three nodes as processes, wal, 256-byte values. It runs once with plain commands, and once with 4 KiB of
// padding and 20 fields in each command.
func BenchmarkPutCodecs(b *testing.B) {
	b.Run("plain", func(b *testing.B) { comparePutsAcrossCodecs(b, 0, 0) })
	b.Run("with padding and unused fields", func(b *testing.B) { comparePutsAcrossCodecs(b, 4<<10, 20) })
}

func comparePutsAcrossCodecs(b *testing.B, bloat, fields int) {
	value := strings.Repeat("v", benchValueBytes)
	command := func(b []byte, i int64) []byte { return kvload.Append(b, "SET", benchKey(i), value) }
	type sum struct {
		ops       int64
		took, cpu time.Duration
		p50, p99  float64
	}
	sums := make([]sum, len(codecs))
	clusters, conns := make([]*testCluster, len(codecs)), make([][]net.Conn, len(codecs))
	for i := range codecs {
		k := startProcesses(b, 3,
			func(c *Config) { c.Codec, c.CodecBloat, c.CodecFields = codecs[i].name, bloat, fields })
		clusters[i], conns[i] = k, k.dialLeader(b, benchConns)
	}
	for slice := range timeSlicesPerCodec {
		for i := range codecs {
			if slice%2 == 1 { // reverse the order, so that drift in the host's speed affects all codecs equally
				i = len(codecs) - 1 - i
			}
			before := clusters[i].cpuTimes()
			got, err := kvload.Run(kvload.Spec{Conns: conns[i], Clients: 100, Warm: codecWarmup, Time: codecTimeSlice, Command: command, Want: "+OK"})
			if err != nil {
				b.Fatal(err)
			}
			s := &sums[i]
			for n, after := range clusters[i].cpuTimes() {
				s.cpu += after - before[n]
			}
			s.ops += got.Ops
			s.took += time.Duration(float64(got.Ops) / got.PerSecond() * 1e9)
			s.p50 += got.Quantile(0.5).Seconds() * 1e3 / timeSlicesPerCodec
			s.p99 += got.Quantile(0.99).Seconds() * 1e3 / timeSlicesPerCodec
		}
	}
	for i, s := range sums {
		var m Metrics
		clusters[i].callAdmin(clusters[i].waitForLeaderProcess(), "GET", "/metrics", "", &m)
		b.Run(codecs[i].name, func(b *testing.B) {
			for b.Loop() { // the loop is empty, because this sub-benchmark only reports the measurement from above
			}
			b.ReportMetric(float64(s.ops)/s.took.Seconds(), "ops/s")
			b.ReportMetric(s.p50, "p50-ms")
			b.ReportMetric(s.p99, "p99-ms")
			b.ReportMetric(s.cpu.Seconds()*1e6/float64(s.ops), "cpu-µs/op") // includes the warm-up
			b.ReportMetric(float64(m.Codec.Encode.Bytes)/float64(m.Codec.Encode.Commands), "bytes/op")
			b.ReportMetric(0, "ns/op")
		})
	}
}
