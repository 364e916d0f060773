package plan

// ActsOnFiles reports whether the fault needs access to the files that its nodes write.
func (f Fault) ActsOnFiles() bool {
	return SubsystemOf(f.Kind) == SubsystemDisk || f.Effects().Any(LosesSyncedData)
}
