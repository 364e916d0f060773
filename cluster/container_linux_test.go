package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/enter"
)

// A shellTarget is a target that runs the shell script mainScript. It is ready once readyScript succeeds.
type shellTarget struct {
	mainScript, readyScript string
	cmd                     Command
	options                 Furniture
}

func (s shellTarget) Furniture() Furniture { return s.options }

func (s shellTarget) Command(*Node) Command {
	s.cmd.Argv, s.cmd.Env = []string{"sh", "-ec", s.mainScript}, []string{"PATH=/bin:/usr/bin", "COLOR=blue"}
	return s.cmd
}

func (s shellTarget) Status(ctx context.Context, n *Node) (Status, error) {
	if s.readyScript == "" {
		return Status{}, errors.ErrUnsupported
	}
	_, err := n.Run(ctx, "sh", "-c", s.readyScript)
	return Status{Ready: err == nil}, err
}

// buildTestImage builds a container image from a few of the host's programs. Its /var/lib/db holds a file that user 999
// owns.
func buildTestImage(t *testing.T) string {
	t.Helper()
	needs.Host(t, needs.Root, needs.Program("setpriv"), needs.Program("ldd"))
	root := filepath.Join(t.TempDir(), "odd, name:1")
	const build = `mkdir -p "$0"; cd "$0"; mkdir -p bin etc run var/lib/db; ln -s /run var/run
		for p in sh cat chmod chown id ls mkdir rm setpriv sleep stat sync; do cp "$(which $p)" bin; done
		cp --parents $(ldd bin/* | grep -o '/[^ :]* (' | tr -d '(' | sort -u) .
		echo seed > var/lib/db/seed; ln -s seed var/lib/db/link
		chown -hR $1:$1 .; chown -hR $2:$2 var/lib/db; chmod 750 var/lib/db`
	cmd := exec.Command("sh", "-ec", build, root, fmt.Sprint(ContainerIDBase), fmt.Sprint(ContainerIDBase+999))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build the image: %v: %s", err, out)
	}
	return root
}

// wantOutput runs shell code in a node and compares its output with want, after collapsing white space to single
// spaces.
func wantOutput(t *testing.T, n *Node, code, want string) {
	t.Helper()
	r, err := n.Exec(t.Context(), "sh", "-c", code)
	if got := strings.Join(strings.Fields(string(r.Stdout)), " "); err != nil || got != want {
		t.Errorf("%s: %s: got %q (%v), want %q; output:\n%s", n.Name(), code, got, err, want, r.Tail)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// describeFiles returns a line with the mode, size, modification time and owner of every file below dir.
func describeFiles(dir string) (text string) {
	_ = filepath.Walk(dir, func(path string, st fs.FileInfo, err error) error {
		if err == nil {
			text += fmt.Sprintln(path, st.Mode(), st.Size(), st.ModTime(), st.Sys().(*syscall.Stat_t).Uid)
		}
		return err
	})
	return text
}

// The test checks a container's mounts, user and limits, and that its files survive a restart.
func TestLiveContainerSettingsAreApplied(t *testing.T) {
	t.Parallel()
	image, files := buildTestImage(t), t.TempDir()
	needs.Supported(t, checkContainerSupport())
	must(t, os.WriteFile(filepath.Join(files, "secret"), []byte("key\n"), 0o600))
	before := describeFiles(image) + describeFiles(files)
	target := shellTarget{
		mainScript: `chown -R 999:999 /data; echo life >> /lives
			exec setpriv --reuid 999 --regid 999 --clear-groups sh -c \
				'echo up > /dev/stderr; id -u > /var/run/t/ready; exec sleep 1000'`,
		readyScript: "test -s /run/t/ready",
		options: Furniture{
			Hostname: "db.example", Aliases: []string{"db"},
			Limits: Limits{CPUs: 1.5, MemoryBytes: 256 << 20, Pids: 200},
			Container: &Container{
				Root: image, Dir: "/work", Ulimits: map[string][2]int64{"nofile": {500, 600}},
				Mounts: []Mount{
					{Kind: MountFile, Target: "/var/lib/db/conf/a", Content: []byte("a=1\n"), ReadOnly: true},
					{Kind: MountVolume, Source: "db", Target: "/var/lib/db"},
					{Kind: MountVolume, Source: "empty", Target: "/data"},
					{Kind: MountShared, Source: "both", Target: "/shared"},
					{Kind: MountTmpfs, Target: "/var/run/t"},
					{Kind: MountBind, Source: files, Target: "/ro", ReadOnly: true},
					{Kind: MountBind, Source: files, Target: "/rw"},
					{Kind: MountTmpfs, Target: "/ro/nested"},
				},
			},
		},
	}
	cfg, _ := testConfig(t, 2, target)
	cfg.Keep = &faultfs.Keep{Names: true}
	c := startCluster(t, cfg)
	n, other, ctx := c.Nodes()[0], c.Nodes()[1], t.Context()
	must(t, n.KeepForLoss(ctx, *cfg.Keep))

	for _, step := range [][2]string{
		{"id -u; pwd; echo $COLOR $HOME; cat /run/t/ready; ulimit -Sn; ulimit -Hn", "0 /work blue 999 500 600"},
		{"cat /proc/sys/kernel/hostname /proc/sys/net/ipv4/ip_unprivileged_port_start", "db.example 0"},
		{"while read l; do case $l in 10.77.0.2*) echo $l; esac; done < /etc/hosts", "10.77.0.2 n2 db.example db"},
		{
			"stat -c '%u %a' /var/lib/db /var/lib/db/seed; cat /var/lib/db/link /var/lib/db/conf/a",
			"999 750 999 644 seed a=1",
		},
		{
			"cat /ro/secret; echo x > /ro/secret || echo refused; echo new > /rw/secret; cat /rw/secret",
			"key refused new",
		},
		{
			"echo mine > /bin/mine; echo ours > /shared/f; ls -A /data; ls /sys/class/net/eth0/mtu",
			"/sys/class/net/eth0/mtu",
		},
		{
			"cd /data; mkdir g; chown 1:5 g; chmod 2777 g; mkdir g/d; : > g/f; stat -c '%g %a' g/*; rm -r g",
			"5 2755 5 644",
		},
		{"cd /data; echo kept > kept; chown 7:8 kept; chmod 604 kept; sync kept .; echo lost > lost", ""},
		{"cd /var/lib/db; echo kept > kept; sync -f .; echo lost >> kept; echo x > /run/t/gone", ""},
	} {
		wantOutput(t, n, step[0], step[1])
	}
	wantOutput(t, other, "cat /shared/f /rw/secret; ls /bin/mine", "ours key")
	pids, err := n.Pids()
	must(t, err)
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pids[0]))
	if len(pids) != 1 || !strings.Contains(string(status), fmt.Sprint("Uid:\t", ContainerIDBase+999)) {
		t.Errorf("the cgroup has %v, want one process of the container's user 999:\n%s", pids, status)
	}
	if got := n.LogTail(1); got != "up" {
		t.Errorf("the log ends with %q, want what user 999 wrote to /dev/stderr", got)
	}
	err = enter.Do(enter.NamespacesOf(n.InitPid()), func() error {
		argv := Entered([]string{"sh", "-c", "test $COLOR$PWD = blue/work && exit 7"})
		return exec.Command(argv[0], argv[1:]...).Run()
	})
	if fmt.Sprint(err) != "exit status 7" {
		t.Errorf("enter the container: %v, want exit status 7", err)
	}

	g := n.Group()
	must(t, errors.Join(g.SetCPUQuota(50, time.Second/10), g.SetMemoryLimit(1<<30), g.ClearCPUQuota()))
	quota, _ := g.CPUQuota()
	must(t, g.SetMemoryLimit(cgroup.NoMemoryLimit))
	if limit, _ := g.MemoryLimit(); quota.Percent() != 150 || limit != 256<<20 {
		t.Errorf("after a heal the limits are %v and %d bytes, want the container's", quota, limit)
	}
	wantOutput(t, n, "cd /sys/fs/cgroup; cat pids.max pids/pids.max", "200")

	restart := func(between func() error) {
		t.Helper()
		must(t, n.Kill(ctx, syscall.SIGKILL))
		must(t, between())
		must(t, n.Start(ctx))
		must(t, n.WaitReady(ctx))
	}
	wantOutput(t, n, "echo lost > /data/later", "")
	restart(func() error { _, err := n.LoseNames(ctx); return err })
	wantOutput(t, n, "cat /lives /bin/mine /var/lib/db/kept /var/lib/db/seed; ls /data /run/t; stat -c %a /data/kept",
		"life life mine kept seed /data: kept lost /run/t: ready 604")
	restart(func() error { return os.RemoveAll(n.Data() + "/db") })
	wantOutput(t, n, "ls /var/lib/db", "conf link seed")

	stopCluster(t, c)
	if after := describeFiles(image) + describeFiles(files); after != before {
		t.Errorf("the image and the bind mount's source were\n%s\nand are\n%s", before, after)
	}
	if _, err := os.Stat(filepath.Join(n.Dir(), sandbox.LayerDir)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the writable layer is left: %v", err)
	}
}

// The container's volume is on an ext4 on a loop device. A power loss must drop its unsynced data and keep the rest.
func TestLiveSyncedDataInContainerVolumeSurvivesPowerLoss(t *testing.T) {
	t.Parallel()
	image := buildTestImage(t)
	needs.Supported(t, errors.Join(checkContainerSupport(), ProbeLoop()))
	cfg, _ := testConfig(t, 1, shellTarget{mainScript: "exec sleep 1000", options: Furniture{Container: &Container{
		Root: image, UID: 999, GID: 999, Groups: []int{5}, ReadOnly: true,
		Mounts: []Mount{{Kind: MountVolume, Source: "db", Target: "/var/lib/db"}},
	}}})
	cfg.Disk, cfg.Loop, cfg.Trap = DiskPlain, true, []faultfs.Op{faultfs.All}
	n, ctx := startCluster(t, cfg).Nodes()[0], t.Context()
	wantOutput(t, n, "id -G; cd /var/lib/db; echo kept > kept; sync kept .; echo lost >> kept", "999 5")
	wantOutput(t, n, "while read _ at _ o _; do [ $at != / ] || echo ${o%%,*}; done < /proc/mounts", "ro")
	fail := faultfs.Error{ID: 1, Op: faultfs.Fsync, Errno: syscall.EIO, Share: 1}
	must(t, n.SetTrap(ctx, faultfs.Rules{Error: []faultfs.Error{fail}}))
	wantOutput(t, n, "sync /var/lib/db/seed || echo volume; sync /bin/sh || echo image", "volume")
	must(t, n.SetTrap(ctx, faultfs.Rules{}))
	polled := make(chan struct{})
	go func() { defer close(polled); _, _ = n.Poll(ctx, "sh", "-c", ": > /dev/shm/polling; sleep 1000") }()
	wantOutput(t, n, "until [ -e /dev/shm/polling ]; do sleep 0.01; done", "")
	must(t, n.Kill(ctx, syscall.SIGKILL))
	must(t, n.ShutdownDisk(ctx))
	<-polled
	wantOutput(t, n, "cat /var/lib/db/seed /var/lib/db/kept", "seed kept")
}

func TestLiveClusterStartRejectsInvalidContainerSettings(t *testing.T) {
	t.Parallel()
	image := buildTestImage(t)
	needs.Supported(t, checkContainerSupport())
	for want, c := range map[string]Container{
		"is not a volume name":             {Mounts: []Mount{{Kind: MountVolume, Source: "../x", Target: "/x"}}},
		"must be an absolute path":         {Mounts: []Mount{{Kind: MountTmpfs, Target: "/x/.."}}},
		"is a socket or a device":          {Mounts: []Mount{{Kind: MountBind, Source: os.DevNull, Target: "/x"}}},
		"70000 is not in 0..65535":         {UID: 70000},
		`ulimit "files" does not exist`:    {Ulimits: map[string][2]int64{"files": {}}},
		"is a directory, and the source":   {Mounts: []Mount{{Kind: MountFile, Target: "/etc"}}},
		"exit code 127: brownout: error: ": {Mounts: []Mount{{Kind: MountTmpfs, Target: "/bin"}}},
		"user.max_user_namespaces":         {},
	} {
		c.Root = image
		cfg, _ := testConfig(t, 1,
			shellTarget{mainScript: "sleep 1000", readyScript: "false", options: Furniture{Container: &c}})
		cfg.simulateNoFreeUIDs = strings.HasPrefix(want, "user.")
		_, err := Up(t.Context(), cfg)
		if !strings.Contains(fmt.Sprint(err), want) || errors.Is(err, errors.ErrUnsupported) != cfg.simulateNoFreeUIDs {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// The test covers both the container's writable layer and a shared volume.
func TestLivePowerLossDropsUnsyncedContainerFiles(t *testing.T) {
	t.Parallel()
	image := buildTestImage(t)
	needs.Supported(t, checkContainerSupport())
	program, err := os.ReadFile(image + "/bin/cat")
	must(t, err)
	must(t, os.WriteFile(image+"/var/lib/program", program, 0o600))
	service := func(readOnly bool) Target {
		return shellTarget{
			mainScript: "echo x > /etc/conf; : > /dev/shm/up; exec sleep 1000", readyScript: "test -e /dev/shm/up",
			options: Furniture{Container: &Container{Root: image, Mounts: []Mount{
				{Kind: MountShared, Source: "one", Target: "/one", ReadOnly: readOnly},
				{Kind: MountShared, Source: "both", Target: "/both"},
			}}},
		}
	}
	cfg, _ := testConfig(t, 0, nil)
	cfg.Groups = []Group{
		{Name: "db", Count: 1, Serves: true, Target: service(false)},
		{Name: "backup", Count: 1, Serves: true, Target: service(true)},
	}
	cfg.Keep, cfg.LayersOnDisk = &faultfs.Keep{}, true
	c, ctx := startCluster(t, cfg), t.Context()
	n := c.Nodes()[0]
	wantOutput(t, n, "mkdir /new; echo conf > /new/conf", "")
	must(t, n.KeepForLoss(ctx, *cfg.Keep))
	const files = "/new/f /var/lib/f /one/f"
	wantOutput(t, n, "for f in "+files+"; do echo kept > $f; sync $f; echo lost >> $f; done", "")
	// The sleeps are needed because file modification times have a coarse resolution.
	wantOutput(t, n, "sleep 0.02; echo x > /both/f; echo x > /lib/f; sleep 0.02", "")
	must(t, n.Kill(ctx, syscall.SIGKILL))
	_, err = n.LoseDisk(ctx, -1)
	must(t, errors.Join(err, n.Start(ctx), n.WaitReady(ctx)))
	wantOutput(t, n, "test -s /var/lib/program && cat /new/conf /var/lib/db/seed "+files, "conf seed kept kept kept")
	wantOutput(t, c.Nodes()[1], "cat /one/f", "kept")
	if got := n.OutsideFiles(); len(got) != 2 || got[0].Path != "/both/f" || got[1].Path != "/lib/f" {
		t.Errorf("outside the disk: %v, want /both/f and /lib/f", got)
	}
	must(t, n.Kill(ctx, syscall.SIGKILL))
	must(t, errors.Join(os.RemoveAll(n.Root()+sandbox.DiskRoot), n.Start(ctx), n.WaitReady(ctx)))
	wantOutput(t, n, "cat /new/f /var/lib/db/seed", "seed")
}
