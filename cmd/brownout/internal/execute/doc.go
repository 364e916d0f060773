// Package execute has the commands that run scenarios as they are written: run, test, demo and learn, with list to find
// one. flags.go has the flags that they share with the other commands.
//
// A run goes from run.go to package runner, which calls session.Run and then judge.Judge.
package execute
