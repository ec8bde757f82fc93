package ops

import (
	"clusd/internal/api/bulk"
	"clusd/opnums/client"
)

// Creator returns a function that calls CreateObjects, and that is safe to retry. class is that of
// the first object. If that appears after a response was lost, the first attempt has created it.
func Creator(class *client.Class, objects ...bulk.Object) func(*client.Client) error {
	inDoubt := false
	return func(c *client.Client) error {
		err := CheckExist(c, class, []string{objects[0].Name})
		missing := class.Missing(err)
		if !missing && (err != nil || inDoubt) {
			return err
		}
		err = CreateObjects(c, objects...)
		inDoubt = inDoubt || missing && InDoubt(c, err)
		return err
	}
}
