package cgroup

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestErrorExplainsWhyControllerIsUnavailable(t *testing.T) {
	const v2 = "29 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n"
	for _, tt := range []struct {
		name           string
		mountinfo, own string
		k              fakeCgroupFS
		ask            string
		mode           Mode
		want           string // expected substring of the error; "" if no error is expected
	}{
		{"controller is available in v2", v2, "0::/\n", fakeCgroupFS{versions: map[string]int{"/sys/fs/cgroup": 2}, v2Controllers: "cpu io"}, "cpu", V2, ""},
		{"blkio is called io on v2", v2, "0::/\n", fakeCgroupFS{versions: map[string]int{"/sys/fs/cgroup": 2}, v2Controllers: "cpu io"}, "blkio", V2, ""},
		{"controller is not delegated to v2", v2, "0::/\n", fakeCgroupFS{versions: map[string]int{"/sys/fs/cgroup": 2}, v2Controllers: "memory"}, "cpu", V2, "cpu controller: not among the controllers of /sys/fs/cgroup (in a container: --privileged"},
		{"v2 is read-only", v2, "0::/\n", fakeCgroupFS{versions: map[string]int{"/sys/fs/cgroup": 2}, readOnly: map[string]bool{"/sys/fs/cgroup": true}, v2Controllers: "cpu"}, "cpu", V2, "cpu controller: v2 at /sys/fs/cgroup is read-only (run as root"},
		{"controller is not mounted in v1", "33 32 0:30 / /c/cpu rw - cgroup cgroup rw,cpu\n", "1:cpu:/\n", fakeCgroupFS{versions: map[string]int{"/c/cpu": 1}}, "memory", V1, "mount -t cgroup -o memory"},
		{"nothing is mounted", "", "", fakeCgroupFS{}, "cpu", "", "no cgroup file system is mounted"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h, err := discover(tt.mountinfo, tt.own, tt.k)
			if err != nil {
				t.Fatal(err)
			}
			if h.Mode() != tt.mode {
				t.Errorf("mode = %q, want %q", h.Mode(), tt.mode)
			}
			_, err = h.Controller(tt.ask)
			if tt.want == "" {
				if err != nil {
					t.Errorf("Controller(%s) = %v", tt.ask, err)
				}
				return
			}
			if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("Controller(%s) = %v, want %q", tt.ask, err, tt.want)
			}
		})
	}
}

func TestFailureToEnableControllersSuggestsARemedy(t *testing.T) {
	for _, tt := range []struct {
		err         error
		unsupported bool
		cure        string
	}{
		{syscall.EBUSY, true, "--cgroupns=private"},
		{syscall.EROFS, true, "--privileged"},
		{syscall.EOPNOTSUPP, true, "threaded"},
		{syscall.EIO, false, "input/output error"},
	} {
		err := enableError("/sys/fs/cgroup", tt.err)
		if errors.Is(err, errors.ErrUnsupported) != tt.unsupported || !strings.Contains(err.Error(), tt.cure) {
			t.Errorf("enableError(%v) = %v, want %q", tt.err, err, tt.cure)
		}
	}
}

func TestIOStatParsersSumCountersOverDevices(t *testing.T) {
	r, w := parseBlkio([]byte("254:0 Read 4096\n254:0 Write 100\n254:0 Sync 5\n7:1 Read 4\n7:1 Write 1\nTotal 4201\n"))
	if r != 4100 || w != 101 {
		t.Errorf("parseBlkio = %d, %d; want 4100, 101", r, w)
	}
	var s Stat
	parseIOStat([]byte("254:0 rbytes=10 wbytes=20 rios=1 wios=2 dbytes=0 dios=0\n7:1 rbytes=1 wbytes=1 rios=1 wios=1\n"), &s)
	if s.ReadBytes != 11 || s.WriteBytes != 21 || s.ReadOps != 2 || s.WriteOps != 3 {
		t.Errorf("parseIOStat = %+v", s)
	}
}

func TestParseFlatKeyedSkipsMalformedLines(t *testing.T) {
	kv := parseFlatKeyed([]byte("nr_periods 12\nnr_throttled 3\nword\n\nnegative -4\nthrottled_time 99 trailing\n"))
	if kv["nr_periods"] != 12 || kv["nr_throttled"] != 3 || kv["throttled_time"] != 99 || len(kv) != 3 {
		t.Errorf("parseFlat = %v", kv)
	}
}

func TestQuotaPercentIsQuotaDividedByPeriod(t *testing.T) {
	if p := (Quota{20 * time.Millisecond, 100 * time.Millisecond}).Percent(); p != 20 {
		t.Errorf("percent = %v, want 20", p)
	}
}
