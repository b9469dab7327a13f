/** Apart from the other limits, so that the dashboard need not carry their whole table. */
export const auditListLimits = { auditPageRecords: 500, auditListRecords: 10_000 } as const;
