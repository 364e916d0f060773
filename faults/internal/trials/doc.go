// Package trials runs the experiments of "brownout whatif", which speed up or slow down one resource at a time in short
// time slices. The package only makes the changes and records them; they are verified afterwards from the telemetry.
package trials
