package cluster

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
)

// The test also checks that a container can log by writing to /proc/1/fd, as in Docker.
func TestLiveContainersShareVolumesAndBindMounts(t *testing.T) {
	t.Parallel()
	image := buildTestImage(t)
	needs.Supported(t, checkContainerSupport())
	project := t.TempDir()
	must(t, os.WriteFile(project+"/conf", []byte("old\n"), 0o644))
	before := describeFiles(project)
	service := func(mounts ...sandbox.Mount) Target {
		c := &Container{Root: image, Mounts: mounts}
		return shellTarget{mainScript: "exec sleep 1000", options: Furniture{Container: c}}
	}
	bind := func(target, subpath string) Mount {
		return Mount{Kind: MountBind, Shared: true, Source: project, Target: target, Subpath: subpath}
	}
	volume := func(subpath string) Mount {
		return Mount{Kind: MountShared, Source: "v", Target: "/v", Subpath: subpath}
	}
	store := service(bind("/db", "a/b"), bind("/conf", "conf"), volume("c"))
	for _, onDisk := range []bool{false, true} {
		cfg, _ := testConfig(t, 0, nil)
		cfg.Groups = []Group{
			{Name: "db", Count: 1, Serves: true, Target: store},
			{Name: "app", Count: 1, Target: service(bind("/app", ""), volume(""))},
		}
		cfg.Keep = &faultfs.Keep{}
		cfg.LayersOnDisk = onDisk
		c := startCluster(t, cfg)
		db, app := c.Boxes()[0], c.Boxes()[1]
		must(t, db.KeepForLoss(t.Context(), *cfg.Keep))
		wantOutput(t, db, "echo new > /conf", "")
		wantOutput(t, db, "for f in /db/f /v/f; do echo kept > $f; sync $f; echo lost >> $f; done", "")
		wantOutput(t, app, "cat /app/conf /app/a/b/f /v/c/f; echo back > /app/a/b/g", "new kept lost kept lost")
		wantOutput(t, db, "cat /db/g; setpriv --reuid 999 sh -c 'echo logged > /proc/1/fd/2'", "back")
		must(t, db.Kill(t.Context(), syscall.SIGKILL))
		if got := db.LogTail(1); got != "logged" {
			t.Errorf("the log ends with %q, want what a command wrote to /proc/1/fd/2", got)
		}
		if onDisk {
			_, err := db.LoseDisk(t.Context(), -1)
			must(t, err)
			wantOutput(t, app, "cat /app/a/b/f /v/c/f", "kept kept")
		}
		stopCluster(t, c)
	}
	if after := describeFiles(project); after != before {
		t.Errorf("the bind mount's source was\n%s\nand is\n%s", before, after)
	}
}

type targetWithDefaultOptions struct{ testTarget }

func (targetWithDefaultOptions) Furniture() Furniture { return Furniture{} }

// The test checks the paths at which a JVM looks for its cgroup. n2 has a limit on open files, so its program is
// started through a launcher process, which sets that limit.
func TestNodeSeesItsOwnCgroupUnderSysFsCgroup(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	cfg, _ := testConfig(t, 2, targetWithDefaultOptions{})
	cfg.Resources = plan.ResourceMap{"n2": {Files: 64}}
	for _, n := range startCluster(t, cfg).Nodes() {
		read := func(path string) []string {
			text, err := sendTestCommand(t.Context(), n, "words "+path)
			must(t, err)
			return strings.Fields(text)
		}
		dir := "/sys/fs/cgroup/memory"
		if path, onlyV2 := strings.CutPrefix(read("/proc/self/cgroup")[0], "0::"); onlyV2 {
			dir = "/sys/fs/cgroup" + path
		}
		pid := fmt.Sprint(inspectNode(t, t.Context(), n).PID)
		if got := read(dir + "/cgroup.procs"); !slices.Contains(got, pid) {
			t.Errorf("%s: %s has the processes %v, want %s", n.Name(), dir, got, pid)
		}
		limits := strings.Join(read("/proc/self/limits"), " ")
		if strings.Contains(limits, "open files 64 64 ") != (n.Name() == "n2") {
			t.Errorf("%s: %s", n.Name(), limits)
		}
	}
}
