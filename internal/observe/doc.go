// Package observe samples telemetry and stacks of processes, and diagnoses them live.
//
// It works on a list of subjects and does not know who started them; a cluster is one source of subjects.
package observe
