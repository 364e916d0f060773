package plan

import "slices"

// A Provider is a mechanism that can inject a kind of fault. Package faults has its implementation.
type Provider struct {
	Name  string
	Needs string // what the host or the target must have, for the manual; "" if nothing special
	Disk  DiskNeed
}

// A DiskNeed is the kind of disk that a provider needs the nodes to have.
type DiskNeed int

// These are the values of [DiskNeed].
const (
	OnAnyDisk    DiskNeed = iota
	OnSlowFS              // slowfs itself, or a block device below it
	OnLoopDevice          // a file system of the node's own; such a provider is used only if a scenario names it
)

// These providers serve several kinds. Any other is written in its kind's row.
var (
	providerWire     = Provider{Name: "wire", Needs: "eBPF and `/dev/net/tun`"}
	providerNetem    = Provider{Name: "netem", Needs: "`sch_netem`"}
	providerEBPF     = Provider{Name: "ebpf", Needs: "eBPF"}
	providerFUSE     = Provider{Name: "fuse", Needs: "`/dev/fuse`", Disk: OnSlowFS}
	providerSeccomp  = Provider{Name: "seccomp", Needs: "seccomp notifications"}
	providerIOMax    = Provider{Name: "io.max", Needs: "the I/O controller of cgroup v2", Disk: OnLoopDevice}
	providerBlkio    = Provider{Name: "blkio.throttle", Needs: "the I/O controller of cgroup v1", Disk: OnLoopDevice}
	providerCgroup1  = Provider{Name: "cgroup1", Needs: "the cgroup controller for the resource"}
	providerCgroup2  = Provider{Name: "cgroup2", Needs: "the cgroup controller for the resource"}
	providerFreezer2 = Provider{Name: "freezer2", Needs: "the cgroup v2 freezer"}
	providerAgent    = Provider{Name: "agent", Needs: "a hook in the target, as kvserver has"}
)

// DefaultProviderDoc describes the provider of a fault that names none. That is not always the first of [Providers]
// that works on the host: a delay of fsyncs on kvserver or etcd needs no slowfs, and so uses seccomp.
const DefaultProviderDoc = "default: one that suits the host, the target and the parameters"

// Providers maps each fault kind to the valid values of its `provider` field, in order of preference. The table lets
// scenarios be validated on any OS. A test in package faults compares it with the implementations.
var Providers = func() map[string][]string {
	all := map[string][]string{}
	for _, k := range Kinds {
		for _, p := range k.Providers {
			all[k.Name] = append(all[k.Name], p.Name)
		}
	}
	return all
}()

// DiskNeedOf returns the disk that a fault needs. provider is "" if the scenario names none.
func DiskNeedOf(kind, provider string, params Params) DiskNeed {
	k, _ := LookupKind(kind)
	usable := slices.DeleteFunc(slices.Clone(k.Providers), func(p Provider) bool {
		if provider != "" {
			return p.Name != provider
		}
		return FindUnsupportedParam(kind, p.Name, params) != nil
	})

	if len(usable) == 0 || slices.ContainsFunc(usable, func(p Provider) bool { return p.Disk == OnAnyDisk }) {
		return OnAnyDisk
	}
	return usable[0].Disk
}
