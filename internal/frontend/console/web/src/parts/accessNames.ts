/** The levels of access that an administrator can give. */
export const grantable = { read: "Read-only", all: "Full access" };

export const accessNames = { ...grantable, backup: "Read and back up", none: "No access" };
