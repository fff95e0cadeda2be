# The machines of one cluster on AWS, in a VPC of their own. common.tf has more variables.

terraform {
  required_version = ">= 1.8"
  required_providers {
    aws = { source = "hashicorp/aws", version = "~> 6.0" }
  }
}

provider "aws" {
  region = local.region
  # With the credentials of another account, all machines would seem to be deleted already.
  allowed_account_ids = var.account == null ? null : [var.account]
}

variable "account" {
  description = "The ID of the account. By default, that of the first run."
  type        = string
  default     = null
}

data "aws_caller_identity" "current" {}

output "remember" {
  description = "The variables that the script sets in all later runs."
  value       = { account = data.aws_caller_identity.current.account_id }
}

variable "network" {
  description = "The range of the VPC, which contains the subnets of all zones. It cannot change later."
  type        = string
  default     = "172.20.0.0/16"
}

variable "machine_type" {
  description = "The instance type of new machines."
  type        = string
  default     = "t3.medium"
}

variable "image" {
  description = "The AMI of new machines, which must have cloud-init. By default, the newest Debian 13 for x86-64."
  type        = string
  default     = null
}

variable "controller_image" {
  description = "The image of a new cluster's cloud controller manager."
  type        = string
  default     = "registry.k8s.io/provider-aws/cloud-controller-manager:v1.37.1"
}

locals {
  # By this tag, the controller finds the cluster's instances and subnets, and the security group that it may change.
  owned      = { "kubernetes.io/cluster/${var.cluster}" = "owned" }
  controller = { cloud = "aws", image = var.controller_image, config = "[Global]\nKubernetesClusterID = ${var.cluster}\n${var.controller_config}" }
  # A load balancer that was left keeps the network in use for good. OpenTofu would wait for 20 minutes.
  delete_timeout = "3m"
  created = {
    for name, instance in aws_instance.machine : name => {
      public_address   = instance.public_ip
      internal_address = instance.private_ip
      provider_id      = "aws:///${instance.availability_zone}/${instance.id}"
    }
  }
}

resource "aws_vpc" "cluster" {
  cidr_block           = var.network
  enable_dns_hostnames = true
  tags                 = merge(local.owned, { Name = var.cluster })
}

resource "aws_internet_gateway" "cluster" {
  vpc_id = aws_vpc.cluster.id
  tags   = { Name = var.cluster }
  timeouts { delete = local.delete_timeout }
}

resource "aws_default_route_table" "cluster" {
  default_route_table_id = aws_vpc.cluster.default_route_table_id
  tags                   = merge(local.owned, { Name = var.cluster })
  route {
    cidr_block = "0.0.0.0/0"
    gateway_id = aws_internet_gateway.cluster.id
  }
}

resource "aws_subnet" "zone" {
  for_each                = local.subnets
  vpc_id                  = aws_vpc.cluster.id
  availability_zone       = each.key
  cidr_block              = each.value
  map_public_ip_on_launch = true
  tags                    = merge(local.owned, { Name = "${var.cluster}-${each.key}", "kubernetes.io/role/elb" = "1" })
  timeouts { delete = local.delete_timeout }
  lifecycle {
    precondition {
      condition     = cidrcontains(var.network, each.value)
      error_message = "The subnet ${each.value} is not part of the VPC's range ${var.network}. Choose another subnet or, for a new cluster, set TF_VAR_network."
    }
  }
}

resource "aws_security_group" "node" {
  name   = "${var.cluster}-node"
  vpc_id = aws_vpc.cluster.id
  ingress {
    description = "SSH"
    protocol    = "tcp"
    from_port   = 22
    to_port     = 22
    cidr_blocks = var.admin_addresses
  }
  dynamic "ingress" {
    for_each = local.node_ports
    content {
      protocol  = ingress.value.protocol
      from_port = coalesce(ingress.value.port, 0)
      to_port   = coalesce(ingress.value.port, 0)
      self      = true
    }
  }
  egress {
    protocol    = "-1"
    from_port   = 0
    to_port     = 0
    cidr_blocks = ["0.0.0.0/0"]
  }
}

resource "aws_security_group" "control_plane" {
  name   = "${var.cluster}-control-plane"
  vpc_id = aws_vpc.cluster.id
  ingress {
    description     = "API server"
    protocol        = "tcp"
    from_port       = 6443
    to_port         = 6443
    cidr_blocks     = var.admin_addresses
    security_groups = [aws_security_group.node.id]
  }
  ingress {
    description = "etcd"
    protocol    = "tcp"
    from_port   = 2379
    to_port     = 2380
    self        = true
  }
}

# The controller adds the rules of load balancers to this group, so OpenTofu does not manage its rules.
resource "aws_security_group" "services" {
  name   = "${var.cluster}-services"
  vpc_id = aws_vpc.cluster.id
  tags   = local.owned
}

resource "aws_iam_role" "controller" {
  name = "${var.cluster}-controller"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ec2.amazonaws.com" } }]
  })
}

# The controller's rights for nodes and load balancers. It may change only what has the cluster's tag, and may give that tag only to what it creates.
# It gets no rights for routes and volumes, which it does not manage here.
resource "aws_iam_role_policy" "controller" {
  name = "cloud-controller-manager"
  role = aws_iam_role.controller.id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Effect   = "Allow"
        Resource = "*"
        Action = [
          "ec2:DescribeAvailabilityZones", "ec2:DescribeInstances", "ec2:DescribeInstanceTopology", "ec2:DescribeRegions", "ec2:DescribeRouteTables",
          "ec2:DescribeSecurityGroups", "ec2:DescribeSubnets", "ec2:DescribeVpcs",
          "elasticloadbalancing:DescribeListeners", "elasticloadbalancing:DescribeLoadBalancerAttributes",
          "elasticloadbalancing:DescribeLoadBalancerPolicies", "elasticloadbalancing:DescribeLoadBalancers",
          "elasticloadbalancing:DescribeTargetGroupAttributes", "elasticloadbalancing:DescribeTargetGroups", "elasticloadbalancing:DescribeTargetHealth",
          # The first load balancer of an account also needs these.
          "ec2:DescribeAccountAttributes", "ec2:DescribeInternetGateways",
        ]
      },
      {
        Effect   = "Allow"
        Resource = aws_vpc.cluster.arn
        Action   = "ec2:CreateSecurityGroup"
      },
      {
        Effect    = "Allow"
        Resource  = ["arn:*:ec2:*:*:security-group/*", "arn:*:elasticloadbalancing:*:*:*"]
        Action    = ["ec2:CreateSecurityGroup", "elasticloadbalancing:CreateLoadBalancer", "elasticloadbalancing:CreateTargetGroup"]
        Condition = { Null = { "aws:RequestTag/kubernetes.io/cluster/${var.cluster}" = "false" } }
      },
      {
        Effect    = "Allow"
        Resource  = "*"
        Action    = "ec2:CreateTags"
        Condition = { StringEquals = { "ec2:CreateAction" = "CreateSecurityGroup" } }
      },
      {
        Effect    = "Allow"
        Resource  = "*"
        Action    = "elasticloadbalancing:AddTags"
        Condition = { StringEquals = { "elasticloadbalancing:CreateAction" = ["CreateListener", "CreateLoadBalancer", "CreateTargetGroup"] } }
      },
      {
        Effect   = "Allow"
        Resource = ["arn:*:ec2:*:*:security-group/*", "arn:*:elasticloadbalancing:*:*:*"]
        Action = [
          "ec2:AuthorizeSecurityGroupIngress", "ec2:CreateTags", "ec2:DeleteSecurityGroup", "ec2:RevokeSecurityGroupIngress",
          "elasticloadbalancing:AddTags", "elasticloadbalancing:DeleteLoadBalancer", "elasticloadbalancing:ModifyLoadBalancerAttributes",
          # Classic load balancers
          "elasticloadbalancing:ApplySecurityGroupsToLoadBalancer", "elasticloadbalancing:AttachLoadBalancerToSubnets",
          "elasticloadbalancing:ConfigureHealthCheck", "elasticloadbalancing:CreateLoadBalancerListeners", "elasticloadbalancing:CreateLoadBalancerPolicy",
          "elasticloadbalancing:DeleteLoadBalancerListeners", "elasticloadbalancing:DeregisterInstancesFromLoadBalancer",
          "elasticloadbalancing:DetachLoadBalancerFromSubnets", "elasticloadbalancing:RegisterInstancesWithLoadBalancer",
          "elasticloadbalancing:SetLoadBalancerPoliciesForBackendServer", "elasticloadbalancing:SetLoadBalancerPoliciesOfListener",
          # Network load balancers
          "elasticloadbalancing:CreateListener", "elasticloadbalancing:DeleteListener", "elasticloadbalancing:DeleteTargetGroup",
          "elasticloadbalancing:DeregisterTargets", "elasticloadbalancing:ModifyListener", "elasticloadbalancing:ModifyTargetGroup",
          "elasticloadbalancing:ModifyTargetGroupAttributes", "elasticloadbalancing:RegisterTargets", "elasticloadbalancing:SetSecurityGroups",
        ]
        Condition = { Null = { "aws:ResourceTag/kubernetes.io/cluster/${var.cluster}" = "false" } }
      },
      {
        Effect    = "Allow"
        Resource  = "*"
        Action    = "iam:CreateServiceLinkedRole"
        Condition = { StringEquals = { "iam:AWSServiceName" = "elasticloadbalancing.amazonaws.com" } }
      },
    ]
  })
}

resource "aws_iam_instance_profile" "controller" {
  name = aws_iam_role.controller.name
  role = aws_iam_role.controller.name
}

data "aws_ami" "debian" {
  count       = var.image == null && length(local.new) > 0 ? 1 : 0
  owners      = ["136693071363"] # Debian
  most_recent = true
  filter {
    name   = "name"
    values = ["debian-13-amd64-*"]
  }
}

resource "aws_instance" "machine" {
  for_each             = var.machines
  ami                  = coalesce(var.image, one(data.aws_ami.debian[*].id), "only-new-machines-need-one")
  instance_type        = var.machine_type
  subnet_id            = aws_subnet.zone[each.value.zone].id
  private_ip           = local.addresses[each.key]
  iam_instance_profile = each.value.role == "control-plane" ? aws_iam_instance_profile.controller.name : null
  tags                 = merge(local.owned, { Name = each.key })
  vpc_security_group_ids = concat(
    [aws_security_group.node.id, aws_security_group.services.id],
    each.value.role == "control-plane" ? [aws_security_group.control_plane.id] : [],
  )
  user_data = "#cloud-config\n${jsonencode({
    hostname = each.key
    users    = [{ name = local.user, shell = "/bin/bash", sudo = "ALL=(ALL) NOPASSWD:ALL", ssh_authorized_keys = local.ssh_keys }]
    ssh_keys = { ed25519_public = each.value.hostKey, ed25519_private = lookup(var.host_keys, each.key, "") }
  })}"

  # With one hop, Pods outside the host's network reach neither the role's credentials nor the host key in the user data.
  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = 1
  }
  root_block_device {
    volume_type = "gp3"
    volume_size = var.disk_size
    encrypted   = true
  }

  # A change of these would stop or replace all machines at once, so only new machines get it.
  lifecycle {
    ignore_changes = [ami, instance_type, private_ip, user_data, root_block_device]
  }
  depends_on = [aws_default_route_table.cluster, aws_iam_role_policy.controller]
}

data "aws_instances" "started" {
  for_each             = local.new
  instance_tags        = merge(local.owned, { Name = each.key })
  instance_state_names = ["pending", "running", "stopping", "stopped"]
}

output "unrecorded" {
  description = "The instances that a killed run may have started without saving them, for the script to import."
  value       = { for name, found in data.aws_instances.started : "aws_instance.machine[\"${name}\"]" => found.ids[0] if length(found.ids) > 0 }
}
