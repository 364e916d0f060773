// Package helpers lists the helper processes of the public packages. A helper is the program itself, executed again
// with one of these names as its first argument.
package helpers

import "fmt"

// servedBy maps each helper to the function that a program must call for it.
var servedBy = map[string]string{
	"_init":      "cluster.RunHelper",
	"_reaper":    "cluster.RunHelper",
	"_wire":      "cluster.RunHelper",
	"_spin":      "faults.RunHelper",
	"_tenant":    "faults.RunHelper",
	"_flood":     "faults.RunHelper",
	"_fileprobe": "faults.RunHelper",
	"_load":      "scenarios.RunHelper",
	"_command":   "scenarios.RunHelper",
	"_up":        "scenarios.RunHelper",
}

// Name returns the helper that a command line names, or "" if it names none.
func Name(argv []string) string {
	if len(argv) < 2 || servedBy[argv[1]] == "" {
		return ""
	}
	return argv[1]
}

// CheckNotHelper returns an error if argv names a helper. Call it before you start helpers: a program that has not
// served its helper runs its main function again, and would start itself without end.
func CheckNotHelper(argv []string) error {
	name := Name(argv)
	if name == "" {
		return nil
	}
	return fmt.Errorf("this program was started as the helper process %s, but has not served it; "+
		"call %s at the start of main", name, servedBy[name])
}
