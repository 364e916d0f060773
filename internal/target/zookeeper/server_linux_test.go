package zookeeper

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"brownout/cluster"
	"brownout/cluster/network"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
)

var _ interface {
	cluster.Target
	cluster.Speaker
	cluster.Pinger
	cluster.Administered
	cluster.Metered
	cluster.Configured
	cluster.Installed
} = (*Target)(nil)

// zookeeperInstalled is the test requirement that the host has ZooKeeper and a Java that can run it.
var zookeeperInstalled = needs.Need{Name: "zookeeper", External: true, Probe: func() error {
	_, err := findInstallation("")
	return err
}}

func TestSettingsAppearInJVMFlagsAndConfigFile(t *testing.T) {
	target := &Target{
		program: installation{java: "/usr/bin/java", classPath: "/zk.jar"},
		config:  map[string]string{"gc": "zgc", "heap": "134217728", "garbage": "1MiB/s", "tick_time": "100ms", "jvm": "-Dx=1 -Dy=2", "zoo_cfg": "syncLimit=7"},
	}
	c := target.Command(cluster.NewNode(t.TempDir(), 1, 3))
	line := strings.Join(c.Argv, " ")
	for _, want := range []string{
		" 2 /usr/bin/java ", "-Xmx134217728 ", "file=/notes/gc-1.log", "-XX:+UseZGC",
		"-Dx=1 -Dy=2 Garbage /run/admin.sock 1048576 0 org.apache",
	} {
		if !strings.Contains(line, want) {
			t.Errorf("no %q in %s", want, line)
		}
	}
	config := string(c.Files[configFile])
	for _, want := range []string{"tickTime=100\n", "initLimit=100\n", "\nserver.3=" + network.IP4(2).String() + ":2888:3888\n", "\nsyncLimit=7\n"} {
		if !strings.Contains(config, want) {
			t.Errorf("no %q in %s", want, config)
		}
	}
	if _, err := Open(plan.Target{Config: map[string]string{"gc": "fast", "garbage": "much"}}, ""); err == nil ||
		!strings.Contains(err.Error(), "target.config.gc") || !strings.Contains(err.Error(), "target.config.garbage") {
		t.Errorf("wrong settings: %v", err)
	}
}

func TestSettingsIncludeDefaults(t *testing.T) {
	config, _, err := (&Target{config: map[string]string{"gc": "serial"}}).Settings()
	if err != nil || config["gc"] != "serial" || config["heap"] != "268435456" || config["snap_count"] != "100000" ||
		config["jvm"] != "" {
		t.Errorf("%v, %v", config, err)
	}
}

func TestExternalUnusableInstallationDirectoryIsRejected(t *testing.T) {
	needs.Host(t, zookeeperInstalled)
	for _, tt := range []struct{ home, jar, want string }{
		{"/opt/no such directory", "", "has 0 files"},
		{t.TempDir(), "zookeeper-3.9.3.jar", "nodes cannot access"},
	} {
		if tt.jar != "" {
			if err := errors.Join(os.Mkdir(filepath.Join(tt.home, "lib"), 0o755),
				os.WriteFile(filepath.Join(tt.home, "lib", tt.jar), nil, 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := findInstallation(tt.home); !errors.Is(err, errors.ErrUnsupported) ||
			!strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.home, err, tt.want)
		}
	}
	for version, want := range map[string][2]int{"3.8.0": {3, 8}, "17": {17, 0}, "17.0.15": {17, 0}, "": {0, 0}} {
		if major, minor := parseMajorMinor(version); major != want[0] || minor != want[1] {
			t.Errorf("%q: %d, %d", version, major, minor)
		}
	}
}

func TestReportedMetricsMatchDeclaredMetricNames(t *testing.T) {
	v := map[string]float64{}
	s, err := parseSrvr(srvrReply)
	if err != nil {
		t.Fatal(err)
	}
	monitor := map[string]float64{}
	for _, name := range []string{"readlatency", "updatelatency", "quorum_ack_latency", "fsynctime"} {
		monitor["zk_cnt_"+name] = 1
	}
	addServerMetrics(v, s, monitor)
	addGCMetrics(v, &gcLog{})
	for name := range v {
		if _, ok := run.LookupMetric(run.RuntimeSource, name); !ok {
			t.Errorf("package run has no row for %s", name)
		}
	}
	for _, m := range run.ZooKeeperMetrics {
		for _, name := range m.Names() {
			if _, ok := v[name]; !ok {
				t.Errorf("nothing writes %s", name)
			}
		}
	}
}

// The embedded class file must be identical to what javac 17 compiles from jvm/Garbage.java.
func TestExternalEmbeddedClassFileMatchesItsJavaSource(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Need{Name: "javac", External: true, Check: func() string {
		if out, _ := exec.Command("javac", "-version").CombinedOutput(); !strings.HasPrefix(string(out), "javac 17.") {
			return "no javac 17: apt-get install openjdk-17-jdk-headless"
		}
		return ""
	}})
	dir := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "javac", "--release", "17", "-g:none", "-d", dir,
		"jvm/Garbage.java").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if b, err := os.ReadFile(filepath.Join(dir, "Garbage.class")); err != nil || !bytes.Equal(b, garbageClass) {
		t.Errorf("jvm/Garbage.class is not what jvm/Garbage.java says (%v): go generate ./internal/target/zookeeper",
			err)
	}
}

func TestFollowerHasReachedTheStartOfItsLeadersTerm(t *testing.T) {
	target := &Target{terms: map[string]termHistory{}}
	target.roleMatchesTerm(cluster.NewNode(t.TempDir(), 0, 3), server{mode: "leader", zxid: 2<<32 + 9})
	target.roleMatchesTerm(cluster.NewNode(t.TempDir(), 1, 3), server{mode: "follower", zxid: 2<<32 + 9})
	for _, tt := range []struct {
		leader     string
		zxid, want uint64
	}{
		{"n1", 0, 2 << 32},
		{"n1", 1<<32 + 5, 2 << 32},
		{"n1", 2<<32 + 1, 2<<32 + 1},
		{"n2", 1<<32 + 5, 1<<32 + 5},
		{"", 1<<32 + 5, 1<<32 + 5},
	} {
		if got := target.followerPosition(tt.zxid, tt.leader); got != tt.want {
			t.Errorf("follower of %q at %#x: position %#x, want %#x", tt.leader, tt.zxid, got, tt.want)
		}
	}
}
