// Package console is how a command talks to its user: results as text or JSON (output.go, result.go), progress lines
// and the live view, Ctrl-C (signals.go), and the exit code of each error (exit.go).
package console
