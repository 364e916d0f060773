package scenarios

// LoadText is like [Load] for a scenario in memory. name is the file name in errors, and paths in the scenario are
// relative to its directory.
func LoadText(src []byte, name string, set []string) (*Scenario, []byte, error) {
	return parse(src, name, set)
}
