// Package crash lets a program report its own crash, and those of its helper processes.
package crash
