package fault

// Base returns b. It lets a caller get the Bench from a type that embeds it.
func (b *Bench) Base() *Bench { return b }
