// Package program runs any program as a target, as a scenario describes it: its command and
// files with placeholders, how it is asked whether it is ready and who leads, and how clients
// speak to it. docs/guides/your-own-system.md is for its users.
package program

import (
	"brownout/internal/target/kind"
)

// Kind is any program.
var Kind = kind.Kind{Name: "exec", Doc: "any program: target.command starts it on each node"}

// Protocols that clients of a program may speak, beside a program of the user's.
var Protocols = []string{"redis", "etcd"}
