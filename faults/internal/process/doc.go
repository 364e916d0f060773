// Package process implements faults that pause, kill and restart processes, and the meters that verify that these
// faults take effect.
package process
