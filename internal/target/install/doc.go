// Package install finds the programs of targets on this host. It can also build the programs that are Go modules into
// [Dir]. It builds and downloads only on request.
package install
