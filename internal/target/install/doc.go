// Package install finds targets' programs on this host, and builds those that are Go modules into [Dir]. It builds and
// downloads only on request.
package install
