# A module for a platform whose machines are files. It needs no plugin.

variable "cluster" { type = string }
variable "machines" { type = map(any) }
variable "host_keys" {
  type      = map(string)
  sensitive = true
}
variable "image" { type = string }
variable "administrator" { default = "" }
# The script must leave this common name to the module.
variable "subnets" {
  type    = list(string)
  default = []
}
variable "token" {
  type      = string
  sensitive = true
  default   = ""
}

resource "terraform_data" "server" {
  for_each         = var.machines
  input            = each.key
  triggers_replace = var.image
  provisioner "local-exec" {
    command = "test ! -e ../full && echo \"$KEY\" >../servers/${each.key}"
    environment = {
      KEY = lookup(var.host_keys, each.key, "")
    }
  }
  provisioner "local-exec" {
    when    = destroy
    command = "test ! -e ../protected && rm -f ../servers/${self.input}"
  }
}

resource "terraform_data" "machine" {
  for_each = var.machines
  input    = merge(each.value, { ssh = { address = "${terraform_data.server[each.key].output}.test" } })
}

resource "terraform_data" "settings" {
  input = { manifests = [{ name = "controller", text = "# first\n" }] }
}
