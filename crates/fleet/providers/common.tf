# What the modules for AWS and GCE have in common. Set a variable as TF_VAR_name, which the script remembers, or in variables.json.

variable "admin_addresses" {
  description = "The IPv4 ranges from which SSH and the API server are reached, such as [\"203.0.113.7/32\"]."
  type        = list(string)
  validation {
    condition = length(var.admin_addresses) > 0 && alltrue([
      for range in var.admin_addresses : try(cidrsubnet(range, 0, 0) == range && cidrnetmask(range) != "" && tonumber(split("/", range)[1]) >= 8, false)
    ])
    error_message = "admin_addresses must list your own IPv4 ranges, none larger than /8, such as [\"203.0.113.7/32\"]."
  }
}

variable "ssh_key" {
  description = "The public SSH key that may log in to new machines. Several keys stand on a line each."
  type        = string
  validation {
    condition     = alltrue([for line in split("\n", trimspace(var.ssh_key)) : can(regex("^(ssh|ecdsa|sk)-\\S+ AAAA", line))])
    error_message = "ssh_key must be the text of a public key, such as that of ~/.ssh/id_ed25519.pub."
  }
}

variable "disk_size" {
  description = "The size of a new machine's disk, in GiB."
  type        = number
  default     = 40
}

variable "network_ports" {
  description = "The ports between nodes that the Pod network and add-ons need. The default is for Flannel. A protocol without ports is given as its number."
  type        = list(object({ protocol = string, port = optional(number) }))
  default     = [{ protocol = "udp", port = 8472 }]
}

variable "connect_privately" {
  description = "Whether SSH connects to the internal addresses, for example through a VPN."
  type        = bool
  default     = false
}

variable "controller_config" {
  description = "Further lines for the cloud.conf of a new cluster's cloud controller manager."
  type        = string
  default     = ""
}

variable "settings" {
  description = "Fields for the file of a new cluster. The field manifests replaces the cloud controller manager of this module."
  type        = any
  default     = {}
}

# The script sets the following variables.

variable "cluster" {
  type = string
}

variable "machines" {
  type = map(object({ role = string, zone = string, region = string, subnet = string, hostKey = string }))
  validation {
    condition     = alltrue([for machine in var.machines : machine.zone != null && machine.region != null && can(cidrnetmask(machine.subnet))])
    error_message = "Each machine needs --zone, --region and an IPv4 range as --subnet."
  }
}

variable "host_keys" {
  description = "The private SSH host keys of the machines that are being created."
  type        = map(string)
  sensitive   = true
  default     = {}
}

variable "kept_subnets" {
  description = "The subnet of each zone that has had machines."
  type        = map(string)
  default     = {}
}

locals {
  # The images of Ubuntu have a group admin, which would keep a user of that name from being created.
  user     = "kubewright"
  ssh_keys = split("\n", trimspace(var.ssh_key))
  region   = one(distinct([for machine in var.machines : machine.region]))
  subnets = merge(
    var.kept_subnets,
    { for zone, subnets in { for machine in var.machines : machine.zone => machine.subnet... } : zone => one(distinct(subnets)) },
  )
  new = toset(nonsensitive(keys(var.host_keys)))

  # The machines of a new cluster are numbered from the ninth address of their subnet, control-plane nodes first. Later machines get a free
  # address from the cloud, because load balancers take addresses too.
  is_new_cluster = alltrue([for name, machine in var.machines : contains(local.new, name)])
  addresses = {
    for index, name in keys(var.machines) : name => local.is_new_cluster ? cidrhost(var.machines[name].subnet, 9 + index) : null
  }

  # The kubelet's port, and those of the Pod network.
  node_ports = concat([{ protocol = "tcp", port = 10250 }], var.network_ports)
}

# `list` reads these records. Each is created after its machine, and is destroyed before it.
resource "terraform_data" "machine" {
  for_each = var.machines
  input = merge(each.value, {
    ssh = {
      user    = local.user
      address = coalesce(var.connect_privately ? null : local.created[each.key].public_address, local.created[each.key].internal_address)
    }
    internalAddress  = local.created[each.key].internal_address
    providerId       = local.created[each.key].provider_id
    kubeletExtraArgs = [{ name = "cloud-provider", value = "external" }]
  })
}

resource "terraform_data" "settings" {
  input = merge(
    # With a proxy on each node from the start, further zones can bring control-plane nodes.
    { endpoint = "proxy" },
    { manifests = [{ name = "cloud-controller", text = templatefile("${path.module}/cloud-controller.tftpl", merge(local.controller, { cluster = var.cluster })) }] },
    var.settings,
  )
}
