package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/target"
	"brownout/internal/target/kind"
	"brownout/internal/target/program"
)

// validate validates the target and its settings.
func (t *Target) validate() (out []problem) {
	k, ok := target.LookupKind(t.Kind)
	if !ok {
		return []problem{problemAt("target.kind", validateTargetKind(t.Kind))}
	}
	if t.Nodes < 1 || t.Nodes > maxNodes {
		out = append(out, problem{
			path: "target.nodes",
			msg:  fmt.Sprintf("%d nodes is out of range (1 to %d)", t.Nodes, maxNodes),
		})
	}
	if disks := []string{diskSlowFS, diskPlain, plan.DiskFUSE}; t.Disk != "" && !slices.Contains(disks, t.Disk) {
		out = append(out, problem{path: "target.disk", msg: fmt.Sprintf("%q is not one of %s",
			t.Disk, strings.Join(disks, ", ")), hint: nearest.Hint(strings.ToLower(t.Disk), disks)})
	}
	out = append(out, validateConfig(k, t.Config)...)
	out = append(out, t.validateProgram()...)
	out = append(out, t.validateGroups()...)
	out = slices.Concat(out, t.validateAuthAndTLS(k), t.validateRestartPolicies(), t.validateShards(k))
	if t.Downstream != nil && k.CacheSettings == nil {
		return append(out, problem{
			path: "target.downstream", msg: k.Name + " cannot write through to a cache",
			dependsOn: []string{"target.kind"},
		})
	}
	return append(out, mistakesToProblems("target.downstream.",
		kind.CheckSettings(k.CacheSettings, t.Downstream, k.Name))...)
}

// validateProgram checks the fields that describe a user's program, and rejects them for a built-in target.
func (t *Target) validateProgram() []problem {
	if t.Kind == program.Kind.Name {
		if len(t.Groups) > 0 {
			return nil // validateGroups checks the program of each group
		}
		planned := plan.Target{Nodes: max(t.Nodes, 1), Program: t.Program}
		return mistakesToProblems("target.",
			program.Check(cmp.Or(t.Program, &plan.Program{}), 0, program.PlannedNodeInfos(planned)))
	}
	if t.Program == nil || slices.ContainsFunc(t.Groups, isComposeService) {
		return nil
	}
	hint := "write kind: exec"
	if len(t.Config) > 0 || t.Downstream != nil {
		hint += " and remove config and downstream, or remove command, port and client"
	}
	return []problem{{path: "target", msg: fmt.Sprintf("the target %s is started by brownout; command, port and client are for kind: exec", t.Kind), hint: hint}}
}
