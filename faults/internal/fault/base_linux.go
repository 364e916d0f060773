package fault

// Base returns b. It gives access to the bench through a type that embeds it.
func (b *Bench) Base() *Bench { return b }
