package undo

import (
	"fmt"
	"regexp"
	"strconv"
	"sync"
)

// RunEnvVar is the environment variable that holds the name of the run's [Owner] in every helper process, so that
// orphaned helpers can be identified.
const RunEnvVar = "BROWNOUT_RUN"

// NamePrefix begins the name of every host resource that brownout creates where other programs also create them, such
// as cgroups and network links.
const NamePrefix = "bo-"

// An Owner is the process that executes a run. Its string form names the run's cgroups, so the name alone shows whether
// the run is alive, and no state is kept outside the run directory.
type Owner struct {
	ID   string // run id, [a-z0-9]+
	PID  int
	Born uint64 // start time of the process, in clock ticks since boot; see proc_pid_stat(5)
}

var ownerNamePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^bo-([a-z0-9]{1,32})-([0-9]{1,10})-([0-9]{1,20})$`) })

// String returns the owner's name, in the form bo-ID-PID-BORN.
func (o Owner) String() string { return fmt.Sprintf("%s%s-%d-%d", NamePrefix, o.ID, o.PID, o.Born) }

// ParseOwner is the inverse of [Owner.String].
func ParseOwner(name string) (Owner, bool) {
	m := ownerNamePattern().FindStringSubmatch(name)
	if m == nil {
		return Owner{}, false
	}
	pid, err := strconv.Atoi(m[2])
	if err != nil {
		return Owner{}, false
	}
	born, err := strconv.ParseUint(m[3], 10, 64)
	if err != nil {
		return Owner{}, false
	}
	o := Owner{ID: m[1], PID: pid, Born: born}
	return o, o.String() == name
}
