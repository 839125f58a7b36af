// Package admin defines the endpoints for signing in and for the page Settings. Only the functions of the same site
// can reach them.
package admin
