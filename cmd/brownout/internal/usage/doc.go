// Package usage helps a user to write a command line: its errors suggest the next command to try, and help_*.go
// describe faults and scenario fields.
package usage
