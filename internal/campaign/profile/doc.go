// Package profile measures a store's degradation profile: for each fault and role, the intensity that clients tolerate,
// the intensity at which goodput collapses, and the intensity from which the store rescues itself.
//
// A profile runs on the engine of package sweep. Its [Design] is a [sweep.Planner], so the stored trials are its only
// state. The first run measures the store's capacity. Each later run is one trial on a fresh cluster, which narrows
// the widest bracket of a threshold.
//
//	Design ─NextJob─► sweep.Job ─run─► trials with an Observation ─locate─► thresholds ─► Results
//
// A cell is one fault on one role. A step is the index of an intensity in the fault's scale, from mild to strong.
package profile
