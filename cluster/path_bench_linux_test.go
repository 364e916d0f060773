package cluster

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"brownout/cluster/network"
	"brownout/internal/dev/needs"
	"brownout/internal/sys/netns"
	"brownout/internal/wire"
)

// The paths from the client to a server. Each is the index of the node that the client reaches that way.
const (
	barePath     = iota
	emulatorPath // the link emulator delays both directions by 10 µs
	proxyPath    // the HTTP proxy, without rules
)

var pathNames = []string{"bare", "emulator", "proxy"}

const pathNginxConfig = `daemon off; worker_processes 2; pid /tmp/nginx.pid;
events { worker_connections 512; }
http {
	access_log off; keepalive_requests 100000000;
	client_body_temp_path /tmp; proxy_temp_path /tmp; fastcgi_temp_path /tmp; uwsgi_temp_path /tmp; scgi_temp_path /tmp;
	server { listen 8080 reuseport; return 200 ok; }
}`

// BenchmarkPath measures what the link emulator and the HTTP proxy cost, with wrk against nginx and with iperf3. The
// paths alternate in slices of a second, and each is compared with the bare link of the same round.
func BenchmarkPath(b *testing.B) {
	c := startPathCluster(b)
	ratio := func(value, bare float64) float64 { return value / bare }
	difference := func(value, bare float64) float64 { return value - bare }

	for _, bb := range []struct {
		name, unit, comparisonUnit string
		compare                    func(value, bare float64) float64
		paths                      []int
		measure                    func(*testing.B, *Cluster, int) float64
	}{
		{"requests", "requests/s", "ratio", ratio, []int{emulatorPath, proxyPath}, measureRequestRate},
		{"latency", "p50-µs", "added-µs", difference, []int{emulatorPath, proxyPath}, measureMedianMicros},
		{"bandwidth", "Gbit/s", "ratio", ratio, []int{emulatorPath}, measureGigabits},
	} {
		b.Run(bb.name, func(b *testing.B) {
			samples := map[string][]float64{}
			record := func(path int, unit string, value float64) {
				metric := pathNames[path] + "-" + unit
				samples[metric] = append(samples[metric], value)
			}

			const rounds = 5
			for b.Loop() {
				for range rounds {
					bare := bb.measure(b, c, barePath)
					record(barePath, bb.unit, bare)
					for _, path := range bb.paths {
						value := bb.measure(b, c, path)
						record(path, bb.unit, value)
						record(path, bb.comparisonUnit, bb.compare(value, bare))
					}
				}
			}

			for metric, values := range samples {
				slices.Sort(values)
				b.ReportMetric(values[len(values)/2], metric)
			}
		})
	}
}

// startPathCluster starts one node with nginx and iperf3 for each path.
func startPathCluster(b *testing.B) *Cluster {
	needs.Host(b, needs.Root, needs.Program("nginx"), needs.Program("wrk"), needs.Program("iperf3"))
	needs.Supported(b, network.ProbeWire(b.Context()))
	cfg, _ := testConfig(b, len(pathNames), shellTarget{
		mainScript:  "iperf3 -s -D -I /tmp/iperf3.pid; PATH=$PATH:/usr/sbin exec nginx -e stderr -c /run/nginx.conf",
		readyScript: "test -s /tmp/nginx.pid -a -s /tmp/iperf3.pid",
		cmd:         Command{Files: map[string][]byte{"run/nginx.conf": []byte(pathNginxConfig)}},
	})
	cfg.Disk = DiskPlain
	c := startCluster(b, cfg)

	_, err := c.Nodes()[proxyPath].Proxy(8080)
	needs.Supported(b, err)

	client, _ := c.Index(ClientName)
	for _, link := range [][2]int{{client, emulatorPath}, {emulatorPath, client}} {
		delay := wire.Impairment{Delay: 10 * time.Microsecond}
		if err := c.Switch().Impair(b.Context(), link[0], link[1], delay); err != nil {
			b.Fatal(err)
		}
	}
	return c
}

func measureRequestRate(b *testing.B, c *Cluster, path int) float64 {
	rate, err := strconv.ParseFloat(runWrk(b, c, path, 64, "Requests/sec:"), 64)
	if err != nil {
		b.Fatal(err)
	}
	return rate
}

func measureMedianMicros(b *testing.B, c *Cluster, path int) float64 {
	median, err := time.ParseDuration(runWrk(b, c, path, 1, " 50%"))
	if err != nil {
		b.Fatal(err)
	}
	return float64(median.Microseconds())
}

func measureGigabits(b *testing.B, c *Cluster, path int) float64 {
	var report struct {
		End struct {
			Received struct {
				BitsPerSecond float64 `json:"bits_per_second"`
			} `json:"sum_received"`
		}
	}
	if err := json.Unmarshal(runAsClient(b, c, "iperf3", "-J", "-t1", "-c", network.IP4(path).String()),
		&report); err != nil {
		b.Fatal(err)
	}
	return report.End.Received.BitsPerSecond / 1e9
}

// runWrk runs wrk for a second, and returns the word that follows label in its report.
func runWrk(b *testing.B, c *Cluster, path, connections int, label string) string {
	out := runAsClient(b, c, "wrk", "--latency", "-d1s",
		"-t", strconv.Itoa(min(connections, 2)),
		"-c", strconv.Itoa(connections),
		fmt.Sprintf("http://%s:8080/", network.IP4(path)))

	match := regexp.MustCompile(label + ` +(\S+)`).FindSubmatch(out)
	if match == nil || regexp.MustCompile("Socket errors|Non-2xx").Match(out) {
		b.Fatalf("want %q and no errors from wrk:\n%s", label, out)
	}
	return string(match[1])
}

// runAsClient runs a program in the client's network namespace, and returns its output.
func runAsClient(b *testing.B, c *Cluster, program string, args ...string) (out []byte) {
	err := netns.Do(c.ClientNetNS(), func() (err error) {
		out, err = exec.CommandContext(b.Context(), program, args...).CombinedOutput()
		return err
	})
	if err != nil {
		b.Fatalf("%s: %v\n%s", program, err, out)
	}
	return out
}
