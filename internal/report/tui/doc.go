// Package tui shows a run while it goes on: events, samples and the load's progress in,
// the text of a terminal's screen out.
//
// It knows no terminal and no clock: whoever calls it says how large the screen is and
// what time it is, so that every screen can be tested as text. Text of a scenario, a node
// or a log is shown with what could steer a terminal taken out of it.
package tui
