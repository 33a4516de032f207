// Package services holds the tests of shared services and of migrations that need the packages above them, such as a whole server.
// Beside the code that they test, they would make Go compile all those packages a second time.
package services
