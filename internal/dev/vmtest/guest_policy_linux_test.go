package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// confineWithAppArmor loads an AppArmor profile that denies a program all files but its libraries, until the test ends.
func (g guest) confineWithAppArmor(program string) {
	g.t.Helper()
	g.mustRun(fmt.Sprintf(`printf 'profile vmtest %%s {\n /usr/** rm,\n}\n' $(realpath %s) >profile`, program))
	g.applyUntilCleanup("sudo apparmor_parser -r profile", "sudo apparmor_parser -R profile 2>/dev/null || true")
}

// setSysctl changes a sysctl until the test ends.
func (g guest) setSysctl(setting string) {
	g.t.Helper()
	name, _, _ := strings.Cut(setting, "=")
	before := strings.TrimSpace(g.mustRun("sudo sysctl -n " + name))
	g.applyUntilCleanup("sudo sysctl -q "+setting, "sudo sysctl -q "+name+"="+before)
}

// mustBlamePolicy runs a command that writes a run to the directory "out". The run must be inconclusive because of a
// security policy of the host, and its explanation must contain the string policy.
func (g guest) mustBlamePolicy(command, policy string) {
	g.t.Helper()
	_, code := g.run(command)
	r := g.readResult()
	if code != run.Inconclusive.ExitCode() || r.Reason != run.HostPolicy || !strings.Contains(r.Why, policy) {
		g.t.Errorf("exit code %d, verdict %s (%s), want one that names %q: %s", code, r.Verdict, r.Reason,
			policy, r.Why)
	}
	g.mustRun("rm -r out")
}

func TestGuestBrownoutWorksUnderAppArmor(t *testing.T) {
	needs.Host(t, inGuest)
	t.Run("doctor", func(t *testing.T) {
		if out := newGuest(t).mustRun("sudo ~/brownout doctor --measure=false"); !strings.Contains(out, "AppArmor") {
			t.Error("doctor does not mention AppArmor")
		}
	})
	t.Run("compose", func(t *testing.T) {
		g := newGuest(t)
		g.mustRun("sh images.sh")
		g.confineWithAppArmor("/usr/bin/redis-server")
		g.mustPass(runScenarioPrefix+"compose.yaml", "fuse")
	})
	t.Run("exec in a container", func(t *testing.T) {
		g := newGuest(t)
		g.confineWithAppArmor("/usr/bin/redis-server")
		g.mustPass(inContainerPrefix+"~/brownout run --no-stacks --out out exec.yaml", "signal")
	})
	t.Run("cannot create a namespace", func(t *testing.T) {
		g := newGuest(t)
		g.confineWithAppArmor("/usr/bin/redis-server")
		const command = "sudo setpriv --bounding-set -mac_admin ~/brownout run --no-stacks --out out exec.yaml"
		g.mustBlamePolicy(command, "profile vmtest")
	})
	t.Run("check command", func(t *testing.T) {
		g := newGuest(t)
		g.confineWithAppArmor("/usr/bin/tac")
		g.mustRun(`echo "checks: ['tac exec.yaml && true']" >>exec.yaml`)
		g.mustBlamePolicy(runScenarioPrefix+"exec.yaml", "profile vmtest")
		g.mustRun("sudo apparmor_parser -R profile") // removing the profile fixes the run
		g.mustPass(runScenarioPrefix+"exec.yaml", "signal")
	})
	t.Run("kill -9", func(t *testing.T) {
		g := newGuest(t)
		const namespaces = "sudo ls /sys/kernel/security/apparmor/policy/namespaces"
		g.mustRun(runScenarioPrefix + `exec.yaml >log 2>&1 &
			until grep -qs node.started out/events.jsonl; do sleep 0.5; done
			test -n "$(` + namespaces + `)"
			sudo kill -9 "$(` + namespaces + ` | cut -d- -f3)"
			while pgrep -f '_reape[r] bo-' >/dev/null; do sleep 0.5; done
			test -z "$(` + namespaces + `)"
			sudo rm -r out`)
		g.mustRun(`sudo mkdir /sys/kernel/security/apparmor/policy/namespaces/bo-dead-1-99999; sudo ~/brownout clean`)
	})
}

func TestGuestBrownoutWorksOnHardenedHosts(t *testing.T) {
	needs.Host(t, inGuest)
	t.Run("reports in a sticky directory", func(t *testing.T) {
		g := newGuest(t)
		const files = "/tmp/junit.xml /tmp/summary.md /tmp/s.yaml /tmp/brownout.schema.json /tmp/r.html"
		g.applyUntilCleanup("touch "+files, "rm "+files)
		g.mustRun(`
			sudo GITHUB_STEP_SUMMARY=/tmp/summary.md ~/brownout test exec.yaml --out out --junit /tmp/junit.xml --github
			sudo ~/brownout init --force /tmp/s.yaml
			sudo ~/brownout report "$(dirname "$(find out -name result.json)")" --out /tmp/r.html
			for file in ` + files + `; do test -s $file -a -O $file; done`)
		// Another user's file stays protected.
		g.applyUntilCleanup("sudo -u nobody touch /tmp/planted.yaml", "sudo rm /tmp/planted.yaml")
		g.mustRun(`sudo ~/brownout init --force /tmp/planted.yaml 2>&1 | grep fs.protected; test ! -s /tmp/planted.yaml`)
	})
	t.Run("umask", func(t *testing.T) {
		g := newGuest(t)
		g.applyUntilCleanup("chmod 700 ~/brownout", "chmod 755 ~/brownout") // the mode of a binary built under umask 077
		g.mustPass("umask 077; "+runScenarioPrefix+"dm-delay.yaml", "dm-delay")
		g.mustPass("umask 077; rm -r out; sh images.sh; "+runScenarioPrefix+"compose.yaml", "fuse")
	})
	t.Run("unreadable config file", func(t *testing.T) {
		g := newGuest(t)
		g.mustRun(`umask 077; echo 'timeout 0' >private.conf
			sed -i "s|^  command: .*|& --include $PWD/private.conf\n  show: [./private.conf]|" exec.yaml`)
		g.mustBlamePolicy(runScenarioPrefix+"exec.yaml", "private.conf")
		g.mustPass("chmod -R a+rX private.conf; "+runScenarioPrefix+"exec.yaml", "signal")
	})
	t.Run("noexec", func(t *testing.T) {
		g := newGuest(t)
		g.mustRun("sh images.sh; mkdir out")
		g.applyUntilCleanup("sudo mount -t tmpfs -o noexec,nosuid,nodev tmpfs /tmp", "sudo umount /tmp")
		g.mustPass(`sudo XDG_CACHE_HOME=/tmp/cache ~/brownout run --no-stacks --out /tmp/out compose.yaml
			cp /tmp/out/result.json out`, "fuse")
		g.mustRun(`rm -r out; cp start.sh /tmp; sed -i 's|^  command: .*|  command: /tmp/start.sh|' exec.yaml`)
		g.mustBlamePolicy(runScenarioPrefix+"exec.yaml", "noexec")
	})
	t.Run("no user namespaces", func(t *testing.T) {
		g := newGuest(t)
		g.setSysctl("user.max_user_namespaces=0")
		const unsupported = 5
		if _, code := g.run("sh images.sh; " + runScenarioPrefix + "compose.yaml"); code != unsupported {
			t.Errorf("exit code %d, want %d", code, unsupported)
		}
		g.mustPass("rm -rf out; sudo sysctl -w user.max_user_namespaces=16384; "+runScenarioPrefix+"compose.yaml", "fuse")
	})
	// This comes last, because Yama's setting cannot be reverted.
	t.Run("hardened sysctls", func(t *testing.T) {
		g := newGuest(t)
		g.applyUntilCleanup("sudo modprobe br_netfilter", "sudo modprobe -r br_netfilter")
		for _, setting := range []string{
			"fs.protected_fifos=2", "user.max_user_namespaces=0", "kernel.perf_event_paranoid=3",
			"kernel.kptr_restrict=2", "kernel.dmesg_restrict=1", "net.core.bpf_jit_harden=2",
			"net.core.devconf_inherit_init_net=1", "net.ipv4.ip_forward=1", "net.ipv4.conf.all.rp_filter=1",
			"net.ipv4.conf.default.rp_filter=1", "net.ipv4.conf.all.arp_ignore=2",
			"net.ipv6.conf.all.disable_ipv6=1", "net.ipv6.conf.default.disable_ipv6=1",
		} {
			g.setSysctl(setting)
		}
		g.mustRun("sudo sysctl -q kernel.yama.ptrace_scope=3 kernel.unprivileged_bpf_disabled=1")
		g.mustPass("sudo ~/brownout run --out out readme.yaml", "wire")
		g.mustPass("rm -r out; "+runScenarioPrefix+"container.yaml", "fuse", "cgroup2")
		g.mustRun("sudo ~/brownout doctor --measure=false >doctor; grep Yama doctor; grep max_user_namespaces doctor")
	})
}

func TestGuestDoctorFindsUnloadedModules(t *testing.T) {
	needs.Host(t, inGuest)
	for _, tt := range []struct{ name, start string }{{"host", "sudo "}, {"container", inContainerPrefix}} {
		t.Run(tt.name, func(t *testing.T) {
			g := newGuest(t)
			g.mustRun(unloadModulesCommand)
			g.mustRun(tt.start + "~/brownout doctor --measure=false --output json >doctor.json")
			var rows []struct {
				Kind, Provider, Verdict, Why string
				Others                       []string `json:"other_providers"`
			}
			if err := json.Unmarshal([]byte(g.mustRun("cat doctor.json")), &rows); err != nil {
				t.Fatal(err)
			}
			providers := map[string][]string{}
			for _, r := range rows {
				if r.Verdict == "ok" {
					providers[r.Kind] = append(r.Others, r.Provider)
				} else {
					t.Logf("%s is %s: %s", r.Kind, r.Verdict, r.Why)
				}
			}
			for kind, want := range map[string][]string{
				"disk.delay": {"fuse", "dm-delay"}, "disk.error": {"fuse", "dm-flakey"}, "power.loss": {"fuse", "ext4"},
				"net.delay": {"wire", "netem"}, "cpu.quota": {"cgroup2"}, "net.reset": {"sock_diag"},
			} {
				for _, provider := range want {
					if !slices.Contains(providers[kind], provider) {
						t.Errorf("%s has the providers %q, but not %s", kind, providers[kind], provider)
					}
				}
			}
		})
	}
}
