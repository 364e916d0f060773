// Package program is the exec target, which runs any program that a scenario describes: its command, files, readiness
// and leader probes, and client protocol. See docs/reference/targets.md.
package program

import (
	"brownout/internal/plan"
	"brownout/internal/target/kind"
)

// Kind describes the exec target.
var Kind = kind.Kind{Name: plan.ExecKind, Doc: "any program: target.command starts it on each node"}

// Protocols are the names of [plan.Protocols].
var Protocols = plan.ProtocolNames()
