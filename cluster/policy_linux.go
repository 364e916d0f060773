package cluster

import (
	"fmt"
	"os"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/lsm"
	"brownout/internal/sys/mount"
	"brownout/internal/sys/proc"
	"brownout/internal/undo"
)

// This file exempts the nodes from the host's security policy (AppArmor or SELinux) where possible. Otherwise it
// records the accesses that the policy denies, so that the run's verdict does not blame the store for them.

// exemptNodesFromAppArmor makes the sandboxes start in the run's own AppArmor namespace, where the host's profiles do
// not apply. It reports whether it succeeded.
//
// Load tools, client programs and check commands stay under the host's profiles: they run as root on the host's files,
// for which those profiles were written.
func (c *Cluster) exemptNodesFromAppArmor() bool {
	if !lsm.AppArmorEnabled() {
		return false
	}
	name := c.owner.String()
	err := c.cfg.Journal.Do(undo.Record{Kind: undo.KindAppArmor, Name: name, Run: name}, func() error {
		return lsm.CreateNamespace(name)
	})
	if err == nil {
		err = c.parentThread.do(func() error { return lsm.SetExecNamespace(name) })
	}
	if err != nil {
		c.setMechanism("apparmor", "the host's profiles apply: "+err.Error())
		return false
	}
	c.setMechanism("apparmor", "namespace")
	return true
}

// watchDenials records the accesses that AppArmor or SELinux denies the run's processes, until the cluster goes down.
// nodesExempt means that AppArmor does not confine the nodes.
func (c *Cluster) watchDenials(nodesExempt bool) {
	if !lsm.AppArmorEnabled() && !lsm.SELinuxEnforcing() {
		return
	}
	var err error
	if c.auditLog, err = lsm.OpenAuditLog(); err != nil {
		c.setMechanism("denials", err.Error())
		return
	}
	c.background.Go(func() {
		const minInterval = time.Second // minimum time between two events about the same profile
		recorded := map[string]time.Time{}
		c.auditLog.Watch(func(d lsm.Denial) {
			if time.Since(recorded[d.Profile]) < minInterval || !mayBeDescendant(d.PID) {
				return
			}
			recorded[d.Profile] = time.Now()
			data := run.DenialData{Policy: d.Module, Nodes: !nodesExempt}
			c.emit(run.Event{Type: run.PolicyDenied, Text: d.String(), Data: run.Pack(data)})
		})
	})
}

// mayBeDescendant reports whether a process descends from this process. It also returns true for a process that has
// already exited, as many do after a denied access.
func mayBeDescendant(pid int) bool {
	for pid != os.Getpid() {
		if pid <= 1 {
			return false
		}
		st, err := proc.ReadStat(pid)
		if err != nil {
			return true
		}
		pid = st.PPID
	}
	return true
}

// reportUnusableFiles emits an event for each host file that is mounted into a node but that the node may not read or
// execute.
func (c *Cluster) reportUnusableFiles() {
	seen := map[string]bool{}
	for _, n := range c.allNodes {
		f, _ := n.sandboxOptions()
		for _, path := range f.Show {
			if why := unusableReason(path); why != "" && !seen[path] {
				seen[path] = true
				data := run.DenialData{Policy: "permissions", Nodes: true}
				c.emit(run.Event{Type: run.PolicyDenied, Text: why, Data: run.Pack(data)})
			}
		}
	}
}

// unusableReason returns the reason why a node cannot use a file of the host, together with a remedy. It returns "" if
// the node can use the file.
func unusableReason(path string) string {
	st, err := os.Stat(path)
	switch {
	case err != nil:
		return "" // the attempt to mount the path reports this error
	case st.Mode()&0o004 == 0: // not world-readable, for example because of a umask of 027
		return fmt.Sprintf("the nodes' users may not read %s (chmod -R a+rX %[1]s)", path)
	case st.Mode().IsRegular() && st.Mode()&0o111 != 0 && mount.IsNoExec(path):
		return path + " is on a file system that is mounted with noexec (move it to another one)"
	}
	return ""
}
