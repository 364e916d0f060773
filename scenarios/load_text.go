package scenarios

// LoadText is [Load] for a scenario in memory. Errors cite name, and paths are relative to its directory.
func LoadText(src []byte, name string, set []string) (*Scenario, []byte, error) {
	return parse(src, name, set)
}
