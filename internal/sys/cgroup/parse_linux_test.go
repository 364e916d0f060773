package cgroup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestInvalidCgroupNamesAreRejected(t *testing.T) {
	for _, tt := range []struct {
		name, in string
		ok       bool
	}{
		{"a run's group", "bo-k3f9-1234-567890", true},
		{"a node's group", "bo-k3f9-1234-567890/n1", true},
		{"name with dot and underscore", "bo-a/burner.1_x", true},
		{"name without the prefix", "system.slice", false},
		{"the root", "/", false},
		{"an absolute path", "/bo-a", false},
		{"path that escapes with dot-dot", "bo-a/..", false},
		{"path that escapes into another cgroup", "bo-a/../system.slice", false},
		{"element that starts with a dot", "bo-a/.x", false},
		{"an empty element", "bo-a//n1", false},
		{"name with a newline", "bo-a/n1\n", false},
		{"nothing", "", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if err := validateGroupName(tt.in); (err == nil) != tt.ok {
				t.Errorf("checkName(%q) = %v", tt.in, err)
			}
		})
	}
}

func TestCPUPercentIsConvertedToQuota(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name    string
		percent float64
		period  time.Duration
		want    Quota
		err     string
		fair    bool
	}{
		{"a fifth of a CPU", 20, 100 * ms, Quota{20 * ms, 100 * ms}, "", true},
		{"two and a half CPUs", 250, 10 * ms, Quota{25 * ms, 10 * ms}, "", true},
		{"the smallest period", 100, ms, Quota{ms, ms}, "", false},
		{"the largest period", 1, time.Second, Quota{10 * ms, time.Second}, "", true},
		{"less than a bandwidth slice", 20, 20 * ms, Quota{4 * ms, 20 * ms}, "", false},
		{"rounded to microseconds", 33.333333, 100 * ms, Quota{33333 * time.Microsecond, 100 * ms}, "", true},
		{"a period too short", 20, 999 * time.Microsecond, Quota{}, "the kernel takes 1ms to 1s", false},
		{"a period too long", 20, 2 * time.Second, Quota{}, "the kernel takes 1ms to 1s", false},
		{"a quota too small", 5, 10 * ms, Quota{}, "with this period 10% or more, or with 5% a period of 20ms or more", false},
		{"nothing", 0, 100 * ms, Quota{}, "not in 0..", false},
		{"negative percentage", -5, 100 * ms, Quota{}, "not in 0..", false},
		{"percentage above the maximum", 1e9, 100 * ms, Quota{}, "not in 0..", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := QuotaFor(tt.percent, tt.period)
			if got != tt.want || (err == nil) != (tt.err == "") ||
				(err != nil && !strings.Contains(err.Error(), tt.err)) {
				t.Fatalf("QuotaFor(%v, %v) = %v, %v; want %v, %q", tt.percent, tt.period, got, err, tt.want, tt.err)
			}
			if fair, why := got.Fair(); err == nil && fair != tt.fair {
				t.Errorf("%v fair: %v (%s), want %v", got, fair, why, tt.fair)
			}
		})
	}
}

func TestParseCPUMax(t *testing.T) {
	for _, tt := range []struct {
		in            string
		quota, period int64
		ok            bool
	}{
		{"max 100000\n", -1, 100000, true},
		{"20000 100000\n", 20000, 100000, true},
		{"20000\n", 0, 0, false},
		{"x 100000\n", 0, 0, false},
		{"", 0, 0, false},
	} {
		q, p, err := parseCPUMax(tt.in)
		if (q != tt.quota && tt.ok) || (p != tt.period && tt.ok) || (err == nil) != tt.ok {
			t.Errorf("parseCPUMax(%q) = %d, %d, %v", tt.in, q, p, err)
		}
	}
}

// FuzzParse checks that every parsed value occurs in the input, and that there are no more mounts than lines.
func FuzzParse(f *testing.F) {
	f.Add("4:memory:/a\n0::/\n", "31 23 0:28 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n")
	f.Fuzz(func(t *testing.T, own, mountinfo string) {
		if m, err := parseProcCgroup(own); err == nil {
			for c, p := range m {
				if !strings.Contains(own, c) || !strings.Contains(own, p) {
					t.Fatalf("%q: %q is not in %q", c, p, own)
				}
			}
		}
		if ms, err := parseMounts(mountinfo); err == nil && len(ms) > strings.Count(mountinfo, "\n")+1 {
			t.Fatalf("%d mounts in %q", len(ms), mountinfo)
		}
	})
}

// A fakeCgroupFS implements the cgroupFS interface from a recorded cgroup layout.
type fakeCgroupFS struct {
	versions      map[string]int // cgroup version by directory; 0 if another mount hides the directory
	readOnly      map[string]bool
	v2Controllers string // contents of cgroup.controllers in the top cgroup of the v2 hierarchy
}

func (f fakeCgroupFS) version(dir string) int   { return f.versions[dir] }
func (f fakeCgroupFS) writable(dir string) bool { return !f.readOnly[dir] }
func (f fakeCgroupFS) controllers(string) ([]string, error) {
	return strings.Fields(f.v2Controllers), nil
}

func TestFindHierarchiesReturnsUsableCgroupMounts(t *testing.T) {
	for _, tt := range []struct {
		name           string
		mountinfo, own string
		k              fakeCgroupFS
		want           []string
	}{
		{
			"all used controllers in v1 and none in v2, without systemd",
			`31 23 0:28 / /sys/fs/cgroup rw,relatime - tmpfs tmpfs rw,mode=755
32 31 0:29 / /sys/fs/cgroup/cpu rw,relatime - cgroup cgroup rw,cpu
33 31 0:30 / /sys/fs/cgroup/cpuacct rw,relatime - cgroup cgroup rw,cpuacct
34 31 0:31 / /sys/fs/cgroup/cpuset rw,relatime - cgroup cgroup rw,cpuset
35 31 0:32 / /sys/fs/cgroup/memory rw,relatime - cgroup cgroup rw,memory
37 31 0:34 / /sys/fs/cgroup/freezer rw,relatime - cgroup cgroup rw,freezer
40 31 0:37 / /sys/fs/cgroup/systemd rw,relatime - cgroup cgroup rw,name=systemd
41 31 0:38 / /sys/fs/cgroup/unified rw,relatime - cgroup2 cgroup2 rw
`,
			"9:name=systemd:/\n6:freezer:/\n4:memory:/agent/6f6b\n3:cpuset:/\n2:cpuacct:/\n1:cpu:/\n0::/\n",
			fakeCgroupFS{versions: map[string]int{
				"/sys/fs/cgroup/cpu": 1, "/sys/fs/cgroup/cpuacct": 1, "/sys/fs/cgroup/memory": 1,
				"/sys/fs/cgroup/freezer": 1,
				"/sys/fs/cgroup/systemd": 1, "/sys/fs/cgroup/cpuset": 1, "/sys/fs/cgroup/unified": 2,
			}, v2Controllers: "hugetlb"},
			[]string{"1 /sys/fs/cgroup/cpu cpu", "1 /sys/fs/cgroup/cpuacct cpuacct", "1 /sys/fs/cgroup/cpuset cpuset", "1 /sys/fs/cgroup/memory memory", "1 /sys/fs/cgroup/freezer freezer", "2 /sys/fs/cgroup/unified hugetlb"},
		},
		{
			"systemd's hybrid: controllers share mounts, optional fields, memory in v2",
			`30 25 0:26 / /sys/fs/cgroup ro,nosuid,nodev,noexec shared:9 - tmpfs tmpfs ro,mode=755
31 30 0:27 / /sys/fs/cgroup/unified rw,nosuid,nodev,noexec,relatime shared:10 - cgroup2 cgroup2 rw,nsdelegate
32 30 0:28 / /sys/fs/cgroup/systemd rw,nosuid,nodev,noexec,relatime shared:11 - cgroup cgroup rw,xattr,name=systemd
36 30 0:32 / /sys/fs/cgroup/cpu,cpuacct rw,nosuid,nodev,noexec,relatime shared:16 - cgroup cgroup rw,cpu,cpuacct
38 30 0:34 / /sys/fs/cgroup/blkio rw,nosuid,nodev,noexec,relatime shared:18 - cgroup cgroup rw,blkio
39 30 0:35 / /sys/fs/cgroup/net_cls,net_prio rw,nosuid shared:19 - cgroup cgroup rw,net_cls,net_prio
`,
			"12:net_cls,net_prio:/\n11:blkio:/user.slice\n4:cpu,cpuacct:/user.slice\n1:name=systemd:/user.slice/session-1.scope\n0::/user.slice/session-1.scope\n",
			fakeCgroupFS{versions: map[string]int{
				"/sys/fs/cgroup/cpu,cpuacct": 1, "/sys/fs/cgroup/blkio": 1, "/sys/fs/cgroup/unified": 2,
				"/sys/fs/cgroup/net_cls,net_prio": 1,
			}, v2Controllers: "memory"},
			[]string{"2 /sys/fs/cgroup/unified memory", "1 /sys/fs/cgroup/cpu,cpuacct cpu,cpuacct", "1 /sys/fs/cgroup/blkio blkio"},
		},
		{
			"v2 alone under systemd",
			"29 23 0:26 / /sys/fs/cgroup rw,nosuid,nodev,noexec,relatime shared:4 - cgroup2 cgroup2 rw,nsdelegate,memory_recursiveprot\n",
			"0::/user.slice/user-1000.slice/session-3.scope\n",
			fakeCgroupFS{versions: map[string]int{"/sys/fs/cgroup": 2}, v2Controllers: "cpuset cpu io memory hugetlb pids rdma misc"},
			[]string{"2 /sys/fs/cgroup cpu,cpuset,hugetlb,io,memory,misc,pids,rdma"},
		},
		{
			"v2 in an unprivileged container with its own cgroup namespace",
			"1503 1502 0:26 / /sys/fs/cgroup ro,nosuid,nodev,noexec,relatime - cgroup2 cgroup rw,nsdelegate\n",
			"0::/\n",
			fakeCgroupFS{versions: map[string]int{"/sys/fs/cgroup": 2}, readOnly: map[string]bool{"/sys/fs/cgroup": true}, v2Controllers: "cpu io memory pids"},
			[]string{"2 /sys/fs/cgroup cpu,io,memory,pids ro"},
		},
		{
			"v1 in a container without a cgroup namespace: the mount begins at the container's own group",
			`700 650 0:50 / /sys/fs/cgroup rw,nosuid - tmpfs tmpfs rw,mode=755
701 700 0:29 /docker/4f2a /sys/fs/cgroup/cpu,cpuacct rw,nosuid,nodev,noexec,relatime master:16 - cgroup cgroup rw,cpu,cpuacct
702 700 0:32 /docker/4f2a /sys/fs/cgroup/memory rw,nosuid,nodev,noexec,relatime master:17 - cgroup cgroup rw,memory
`,
			"9:memory:/docker/4f2a\n4:cpu,cpuacct:/docker/4f2a\n",
			fakeCgroupFS{versions: map[string]int{"/sys/fs/cgroup/cpu,cpuacct": 1, "/sys/fs/cgroup/memory": 1}},
			[]string{"1 /sys/fs/cgroup/cpu,cpuacct cpu,cpuacct", "1 /sys/fs/cgroup/memory memory"},
		},
		{
			"mount hidden by another mount is ignored",
			`31 23 0:28 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw
32 31 0:29 / /sys/fs/cgroup rw - tmpfs tmpfs rw
33 32 0:30 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu
`,
			"1:cpu:/\n0::/\n",
			fakeCgroupFS{versions: map[string]int{"/sys/fs/cgroup/cpu": 1}},
			[]string{"1 /sys/fs/cgroup/cpu cpu"},
		},
		{
			"writable mount is preferred if a hierarchy is mounted twice",
			`33 32 0:30 / /sys/fs/cgroup/cpu ro - cgroup cgroup ro,cpu
34 32 0:30 / /tmp/cpu\040own rw - cgroup cgroup rw,cpu
`,
			"1:cpu:/\n",
			fakeCgroupFS{versions: map[string]int{"/sys/fs/cgroup/cpu": 1, "/tmp/cpu own": 1}, readOnly: map[string]bool{"/sys/fs/cgroup/cpu": true}},
			[]string{"1 /tmp/cpu own cpu"},
		},
		{"no cgroups at all", "27 1 254:0 / / rw - ext4 /dev/vda rw\n", "", fakeCgroupFS{}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			ms, err := parseMounts(tt.mountinfo)
			if err != nil {
				t.Fatal(err)
			}
			own, err := parseProcCgroup(tt.own)
			if err != nil {
				t.Fatal(err)
			}
			hs, err := findHierarchies(ms, own, tt.k)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, h := range hs {
				s := fmt.Sprintf("%d %s %s", h.version, h.dir, strings.Join(h.controllers, ","))
				if !h.writable {
					s += " ro"
				}
				got = append(got, s)
			}
			if d := cmp.Diff(tt.want, got); d != "" {
				t.Error(d)
			}
		})
	}
}

func TestParsersRejectMalformedProcFiles(t *testing.T) {
	for _, bad := range []string{"31 23 0:28 / /sys/fs/cgroup rw\n", "x\n", "31 23 - cgroup\n"} {
		if ms, err := parseMounts(bad); err == nil {
			t.Errorf("parseMounts(%q) = %v, want an error", bad, ms)
		}
	}
	for _, bad := range []string{"1:cpu\n", "x\n", "1:cpu:relative\n"} {
		if m, err := parseProcCgroup(bad); err == nil {
			t.Errorf("parseOwn(%q) = %v, want an error", bad, m)
		}
	}
}
