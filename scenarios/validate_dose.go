package scenarios

import (
	"cmp"
	"fmt"

	"brownout/internal/plan"
)

// validateAgainstTargetConfig rejects a fault that would have no effect, or could not be verified, on a target with the
// settings in config.
func (f *Fault) validateAgainstTargetConfig(config map[string]string) []problem {
	p := f.Params
	configured := cmp.Or(config["codec"], "binary")
	switch log := cmp.Or(config["log"], "wal"); {
	case f.Kind == "lock.hold" && config["lock"] == "lockfree-read" && p.String("which") != "" &&
		p.String("which") != "apply":
		return []problem{{
			path:      joinPath(f.Kind, "which"),
			msg:       "readers hold no lock where target.config.lock is lockfree-read",
			remedies:  newRemedies("which: apply"),
			dependsOn: []string{"target.config"},
		}}
	case f.Kind == "codec.switch" && log != "wal":
		return []problem{{
			path: f.Kind, msg: fmt.Sprintf("codec.switch can only be verified with log: wal, but "+
				"target.config.log is %s", log), hint: "write log: wal in target.config",
			dependsOn: []string{"target.config"},
		}}
	case f.Kind == "codec.switch" && p.String("codec") == configured && p.Float("bloat_bytes") == 0 &&
		p.Float("fields") == 0:
		return []problem{{
			path:     joinPath(f.Kind, "codec"),
			msg:      fmt.Sprintf("codec.switch would change nothing: the target's codec is %s already", configured),
			remedies: []remedy{plan.OtherCodec}, dependsOn: []string{"target.config"},
		}}
	}
	return nil
}

// validateFeasibility checks a fault's parameters against each other and against its length. It rejects a fault that no
// mechanism can inject or no probe can verify, so that the error does not occur in the middle of a run.
func (f *Fault) validateFeasibility(k plan.Kind) (out []problem) {
	if k.Check == nil {
		return nil
	}
	for _, found := range k.Check(plan.Fault{Kind: f.Kind, End: f.For, Profile: f.Profile, Params: f.Params}) {
		p := problem{path: joinPath(f.Kind, found.Param), msg: found.Why, hint: found.Hint, remedies: found.Remedies}
		if found.Param == "" {
			p.path = f.Kind
			p.dependsOn = []string{f.Kind}
		}
		out = append(out, p)
	}
	return out
}

// validateNewAddress checks address: new, with which a crashed node restarts at a new address.
func (f *Fault) validateNewAddress() []problem {
	reject := func(msg string, edits ...string) []problem {
		return []problem{{path: joinPath(f.Kind, "address"), msg: msg, remedies: newRemedies(edits...)}}
	}
	switch p := f.Params; {
	case p.NewAddress() && p.StaysDown():
		return reject("a node with restart: never does not return with any address", "no address")
	case p.NewAddress() && p.Has("process"):
		return reject("address: new needs a restart of the whole node", "no address", "no process")
	}
	return nil
}
