// Package helpermain holds the main functions of the helper processes that a cluster with its load needs. It does not
// judge, so package scenarios can offer it to other programs.
package helpermain
