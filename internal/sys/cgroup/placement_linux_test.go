package cgroup

import (
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// writeCgroupFiles returns a directory that stands in for a cgroup mount with these files.
func writeCgroupFiles(t *testing.T, files map[string]string) string {
	top := t.TempDir()
	for name, text := range files {
		file := filepath.Join(top, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return top
}

func TestGroupsArePlacedWhereTheCallersLimitsHold(t *testing.T) {
	type files = map[string]string
	self := strconv.Itoa(os.Getpid())
	withShell := self + "\n" + strconv.Itoa(os.Getppid())

	for _, tt := range []struct {
		name    string
		version int
		own     string
		files   files

		home   string
		copied files // the limits of the job's copy; nil if there is no copy
	}{
		{
			name:    "no limits",
			version: 2,
			own:     "slice/job",
			files:   files{"slice/job/cpu.max": "max 100000", "slice/memory.max": "max", "slice/job/pids.max": "4915"},
		},
		{
			name:    "a limit on the container holds at the top",
			version: 2,
			own:     "job",
			files:   files{"memory.max": "1048576", "job/cpuset.cpus": ""},
		},
		{
			name:    "v1 without limits",
			version: 1,
			own:     "job",
			files: files{
				"cpuset.effective_cpus":     "0-3",
				"job/cpuset.cpus":           "0-3",
				"job/cpu.cfs_quota_us":      "-1",
				"job/memory.limit_in_bytes": "9223372036854771712",
			},
		},
		{
			name:    "v1 with a quota on an ancestor",
			version: 1,
			own:     "job/step",
			files:   files{"job/cpu.cfs_quota_us": "30000", "job/step/cgroup.procs": withShell},
			home:    "job/step",
		},
		{
			name:    "v1 with a cpuset",
			version: 1,
			own:     "job",
			files:   files{"cpuset.effective_cpus": "0-3", "job/cpuset.cpus": "2-3"},
			home:    "job",
		},
		{
			name:    "brownout is alone in the job",
			version: 2,
			own:     "job",
			files:   files{"job/memory.max": "4096", "job/cgroup.procs": self, "job/cgroup.controllers": "cpu memory"},
			home:    "job",
		},
		{
			name:    "the job lacks a controller",
			version: 2,
			own:     "job",
			files:   files{"job/memory.max": "4096", "job/cgroup.procs": self, "job/cgroup.controllers": "memory"},
			copied:  files{"memory.max": "4096"},
		},
		{
			name:    "a shell is in the job, and the tightest limits are copied",
			version: 2,
			own:     "slice/job",
			files: files{
				"slice/cpu.max":                "30000 100000",
				"slice/memory.max":             "8192",
				"slice/job/cpu.max":            "10000 20000",
				"slice/job/memory.max":         "4096",
				"slice/job/cgroup.procs":       withShell,
				"slice/job/cgroup.controllers": "cpu memory",
			},
			copied: files{"cpu.max": "30000 100000", "memory.max": "4096"},
		},
		{
			name:    "a container's copy stays in its pod",
			version: 2,
			own:     "pod/container",
			files: files{
				"pod/cgroup.subtree_control": "cpu memory",
				"pod/memory.max":             "8192",
				"pod/container/cpu.max":      "30000 100000",
				"pod/container/cgroup.procs": withShell,
			},
			home:   "pod",
			copied: files{"cpu.max": "30000 100000"},
		},
		{
			name:    "only an ancestor that delegates is limited",
			version: 2,
			own:     "job/step",
			files: files{
				"job/cgroup.subtree_control": "cpu memory",
				"job/memory.high":            "8192",
				"job/step/cgroup.procs":      withShell,
			},
			home: "job",
		},
		{name: "beside the supervisor", version: 2, own: "job/bo-supervisor-1-2", home: "job"},
		{name: "beside the leaf", version: 2, own: "job/bo-init", home: "job"},
		{name: "in a copy", version: 2, own: "pod/bo-job.c.7/bo-supervisor-1-2", home: "pod", copied: files{}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			top := writeCgroupFiles(t, tt.files)
			h := hierarchy{version: tt.version, dir: top, root: "/", controllers: []string{"cpu", "memory"}}

			p := h.placementFor(filepath.Join(top, tt.own))

			if home := filepath.Join(top, tt.home); p.home.dir != home {
				t.Errorf("home = %s, want %s", p.home.dir, home)
			}
			hasCopy := strings.HasPrefix(p.jobCopy, jobCopyPrefix) && validateGroupName(p.jobCopy) == nil
			if hasCopy != (tt.copied != nil) || !maps.Equal(p.limits.values, tt.copied) {
				t.Errorf("the copy %q has the limits %v, want %v", p.jobCopy, p.limits.values, tt.copied)
			}
		})
	}
}

func TestGroupOfAnotherJobIsFound(t *testing.T) {
	top := writeCgroupFiles(t, map[string]string{"pod/bo-job.c.7/bo-run-1-2/n1/cgroup.procs": ""})
	h := hierarchy{version: 2, dir: top, root: "/"}

	p := h.findPlacement("bo-run-1-2")

	if p.home.dir != filepath.Join(top, "pod") || p.jobCopy != "bo-job.c.7" {
		t.Errorf("found %s", p.dir())
	}
}

// v1 refuses a quota above that of an ancestor, and v2 accepts it.
func TestQuotaAboveThatOfAnAncestorIsAccepted(t *testing.T) {
	job := testGroup(t, testHost(t))
	node, err := job.Child("n1")
	if err != nil {
		t.Fatal(err)
	}
	if err := job.SetCPUQuota(30, DefaultPeriod); err != nil {
		t.Fatal(err)
	}

	if err := node.SetBaseline(Baseline{CPUs: 2}); err != nil || !node.AtOwnQuota() {
		t.Errorf("a baseline of two CPUs: %v; at that quota: %v", err, node.AtOwnQuota())
	}
}
