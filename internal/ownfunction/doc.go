// Package ownfunction groups the packages for the functions that users write, such as the rules of their releases.
package ownfunction
