// Package admin defines the endpoints for signing in and for the page Settings. Only the functions of the same site
// can reach them. The packages below it have people, single sign-on and the words of the audit log.
package admin
